endpoints: a:1 , b:2,[::1]:65535
