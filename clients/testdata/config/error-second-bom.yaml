ca: a
cert: ﻿b
