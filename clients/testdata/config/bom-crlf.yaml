---
# comment
endpoints:
  - a:1
  - b:2
ca: ca.pem
