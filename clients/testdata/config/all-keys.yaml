endpoints: [a:1, b:2]
ca: ca.pem
cert: my/cert.pem
key: /etc/key.pem
token-file: ../token
