cert: a
ca:
key: b
