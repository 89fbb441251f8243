backend: local:///a
cert: a
