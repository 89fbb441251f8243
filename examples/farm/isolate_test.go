package main

import _ "github.com/lockd-io/lockd/test/kit/isolate"
