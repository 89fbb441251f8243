"ca": a
