ca: ab
