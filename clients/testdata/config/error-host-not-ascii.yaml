endpoints: é:1
