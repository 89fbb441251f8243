//go:build linux

package bench

import _ "github.com/lockd-io/lockd/test/kit/isolate"
