ca: a
endpoint: a:1
