endpoints:
ca: a
