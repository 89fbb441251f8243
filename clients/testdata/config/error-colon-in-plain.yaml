ca: a: b
