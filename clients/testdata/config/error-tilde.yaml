ca: ~
