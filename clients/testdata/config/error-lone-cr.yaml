# commentendpoints: a:1
