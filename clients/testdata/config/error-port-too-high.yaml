endpoints: a:65536
