endpoints: [[::1]:1]
