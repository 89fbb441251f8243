CA: a
