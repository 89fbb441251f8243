ca: a:
