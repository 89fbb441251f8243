  join: a:1
  'data-dir' : /data
