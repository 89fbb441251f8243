package operator

import _ "github.com/lockd-io/lockd/test/kit/isolate"
