//go:build !linux || race

package rawtcp

import "net"

// Wrap returns c. Only Linux has a stable interface for raw system calls, and the race detector must
// see that a write happens before the read of its bytes.
func Wrap(c net.Conn) net.Conn { return c }
