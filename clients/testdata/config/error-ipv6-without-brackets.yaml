endpoints: "::1:7600"
