# For the lockd command and lockapi.Open(""). File names are relative to this file.
endpoints: ['10.0.0.1:7600', '[::1]:7600', '[fe80::1%eth0]:7600']
ca: ca.pem
cert: cert.pem
key: key.pem
