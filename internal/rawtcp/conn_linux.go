//go:build !race

package rawtcp

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"unsafe"
)

// transferMax limits the bytes of one system call, during which its goroutine cannot be preempted.
const transferMax = 256 << 10

// A conn is a TCPConn with its own Read and Write, which have the same results and errors.
type conn struct {
	*net.TCPConn
	socket syscall.RawConn
}

// Wrap returns a connection that behaves like c, and has all its methods. If c is nil or not a TCP
// connection, it returns c.
func Wrap(c net.Conn) net.Conn {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return c
	}
	socket, _ := tcp.SyscallConn() // fails only for a zero TCPConn
	return &conn{tcp, socket}
}

func (c *conn) Read(b []byte) (n int, err error) {
	if len(b) == 0 {
		return c.TCPConn.Read(b)
	}
	var errno syscall.Errno
	err = c.socket.Read(func(fd uintptr) (done bool) {
		n, errno = transfer(syscall.SYS_READ, fd, b)
		return errno != syscall.EAGAIN
	})
	if err == nil && errno == 0 && n == 0 {
		return 0, io.EOF
	}
	return n, c.opError("read", err, errno)
}

func (c *conn) Write(b []byte) (written int, err error) {
	var errno syscall.Errno
	err = c.socket.Write(func(fd uintptr) (done bool) {
		for errno = 0; errno == 0 && written < len(b); {
			var n int
			n, errno = transfer(syscall.SYS_WRITE, fd, b[written:])
			written += n
		}
		return errno != syscall.EAGAIN
	})
	return written, c.opError("write", err, errno)
}

// transfer reads or writes some of b, which must not be empty.
func transfer(call, fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, _, errno := syscall.RawSyscall(call, fd, uintptr(unsafe.Pointer(&b[0])), uintptr(min(len(b), transferMax)))
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// opError returns package net's error for a wait or a system call that has failed, or nil.
func (c *conn) opError(op string, waitErr error, errno syscall.Errno) error {
	cause := errors.Unwrap(waitErr) // that is an OpError too, for "raw-read" or "raw-write"
	switch {
	case waitErr != nil:
	case errno != 0:
		cause = os.NewSyscallError(op, errno)
	default:
		return nil
	}
	return &net.OpError{Op: op, Net: "tcp", Source: c.LocalAddr(), Addr: c.RemoteAddr(), Err: cause}
}
