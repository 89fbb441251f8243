ca: C:\lockd\ca.pem
cert: 0123
key: true
token-file: ~/a,b[c]{d}$HOME
