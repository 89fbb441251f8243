ca: !!str a
