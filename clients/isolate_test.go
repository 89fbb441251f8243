//go:build linux && long

package clients_test

import _ "github.com/lockd-io/lockd/test/kit/isolate"
