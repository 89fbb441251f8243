ca: a
backend: local:///a
