ca: clé/证书🔑.pem
cert:  c 
