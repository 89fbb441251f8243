endpoints:
  - a:1
endpoints:
  - b:2
