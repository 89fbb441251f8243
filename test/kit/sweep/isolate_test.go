//go:build linux

package sweep

import _ "github.com/lockd-io/lockd/test/kit/isolate"
