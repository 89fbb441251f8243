backend: local:///a
key: a
