endpoints: http://a:1
