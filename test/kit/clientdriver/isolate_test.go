//go:build unix

package clientdriver

import _ "github.com/lockd-io/lockd/test/kit/isolate"
