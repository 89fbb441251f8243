ca:a
