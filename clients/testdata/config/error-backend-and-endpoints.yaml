backend: local:///a
endpoints: a:1
