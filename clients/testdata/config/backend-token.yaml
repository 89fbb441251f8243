backend: lockd://a:1,b:2
token-file: token
