ca: [a]
