endpoints:# nodes
  - a:1
