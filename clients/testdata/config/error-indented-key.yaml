# comment
  ca: a
