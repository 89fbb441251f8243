//go:build !linux

package transport

import "net"

// hasHungUp cannot see past unread data here. A queued peer's departure is still noticed.
func hasHungUp(net.Conn) bool { return false }

// isBacklogFull cannot see the backlog here.
func isBacklogFull(net.Listener) bool { return false }
