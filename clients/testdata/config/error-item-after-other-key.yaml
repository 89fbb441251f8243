endpoints:
  - a:1
ca: a
  - b:2
