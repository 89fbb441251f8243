endpoints:
  - a:1
  -
