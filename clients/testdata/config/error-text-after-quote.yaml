ca: "a" b
