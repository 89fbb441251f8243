ca: "a
