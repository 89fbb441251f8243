listen: a:1
backend: local:///a
