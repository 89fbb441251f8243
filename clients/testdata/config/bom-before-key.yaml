endpoints: a:1
