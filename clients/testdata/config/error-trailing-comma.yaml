endpoints: a:1,
