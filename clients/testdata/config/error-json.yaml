{"endpoints": ["a:1"]}
