ca: -a
