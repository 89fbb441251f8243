endpoints: # the nodes
  - a:1 # first

# - c:3
  -   "[::1]:2"
ca: ca.pem
