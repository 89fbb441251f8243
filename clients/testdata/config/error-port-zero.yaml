endpoints: a:0
