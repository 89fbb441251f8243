//go:build root

package volume_test

import _ "github.com/lockd-io/lockd/test/kit/isolate"
