ca: null
