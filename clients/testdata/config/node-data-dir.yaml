data-dir: /data
