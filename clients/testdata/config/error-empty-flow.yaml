endpoints: []
