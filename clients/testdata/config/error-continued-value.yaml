ca: a
  b
