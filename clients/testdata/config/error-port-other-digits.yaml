endpoints: a:١
