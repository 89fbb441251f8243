endpoints: "[::1]:1, my_host-2.example:2"
