key: "-----BEGIN PRIVATE KEY----- SECRET"
