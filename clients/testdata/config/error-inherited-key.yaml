constructor: a
