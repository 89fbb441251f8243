ca: a
# comment endpoints: a:1
