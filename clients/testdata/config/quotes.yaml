ca: "it's: here"
cert: 'say "a\b"'
key: it's "plain"
token-file: "null"
