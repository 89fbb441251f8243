ca: "a\\b"
