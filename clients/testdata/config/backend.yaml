backend: redis://user:password@h:6379/0?a=b#c
