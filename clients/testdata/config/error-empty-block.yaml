ca: a
endpoints:
# - a:1
