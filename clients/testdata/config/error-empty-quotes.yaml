ca: ""
