ca: a
---
cert: b
