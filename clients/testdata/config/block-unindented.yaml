ca: ca.pem
endpoints:
- a:1
- 'b:2'
