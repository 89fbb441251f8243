node-id: n1
