# first
--- # start
endpoints: [a:1, b:2] # [c:3]
  # indented
ca: a#b # it's "c"
cert: "c #d" # "e"
key: '#k' #
