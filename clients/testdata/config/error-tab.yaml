ca: a
cert:	b
