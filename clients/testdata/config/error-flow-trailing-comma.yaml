endpoints: [a:1,]
