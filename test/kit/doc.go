// Package kit provides the small helpers that any test can use. It imports only the standard
// library and package isolate. The packages below it need more: servers starts lockd, for example,
// and netns and tcpproxy break its network.
package kit

import _ "github.com/lockd-io/lockd/test/kit/isolate" // so that most tests need not import it
