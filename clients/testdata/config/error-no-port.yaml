endpoints: [a:1, b]
