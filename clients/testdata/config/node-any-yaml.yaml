%YAML 1.1
---
join: &nodes [
  a:1,
  b:2,
]
ca: |
  text	with a tab
listen: "0.0.0.0:\x37600"
# endpoints: a:1
...
