ca: *a
