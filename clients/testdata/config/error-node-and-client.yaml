endpoints: a:1
listen: a:1
