//go:build linux

package fleetbed

import _ "github.com/lockd-io/lockd/test/kit/isolate"
