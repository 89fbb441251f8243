ca: &a b
