//go:build linux

package localbed

import _ "github.com/lockd-io/lockd/test/kit/isolate"
