ca: "a"#b
