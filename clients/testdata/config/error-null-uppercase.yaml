ca: NULL
