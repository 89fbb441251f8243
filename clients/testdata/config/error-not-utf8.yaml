ca: café
