ca : a
