package transport

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// hasHungUp reports whether the peer is known to have closed its side of nc, even behind unread
// data. It does not block.
func hasHungUp(nc net.Conn) (closed bool) {
	withDescriptor(nc, func(fd uintptr) {
		ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		closed = ready > 0
	})
	return closed
}

// isBacklogFull reports whether l's backlog is known to be more than three quarters full.
func isBacklogFull(l net.Listener) (full bool) {
	withDescriptor(l, func(fd uintptr) {
		if info, err := unix.GetsockoptTCPInfo(int(fd), unix.IPPROTO_TCP, unix.TCP_INFO); err == nil {
			length, limit := info.Unacked, info.Sacked // their meaning for a listener
			full = length > limit-limit/4
		}
	})
	return full
}

// withDescriptor calls f if socket is an open socket of the operating system.
func withDescriptor(socket any, f func(fd uintptr)) {
	if system, is := socket.(syscall.Conn); is {
		if raw, err := system.SyscallConn(); err == nil {
			_ = raw.Control(f)
		}
	}
}
