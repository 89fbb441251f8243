endpoints: {a: 1}
