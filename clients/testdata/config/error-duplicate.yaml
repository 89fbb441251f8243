ca: a
cert: b
ca: a
