# nothing

   # here
---
