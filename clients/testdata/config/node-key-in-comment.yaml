# listen: a, data-dir: b
ca: ca.pem # a, node-id: n1
