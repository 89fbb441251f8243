%YAML 1.2
---
ca: a
