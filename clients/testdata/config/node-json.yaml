{"join": ["a:1"], "node-id": "n1"}
