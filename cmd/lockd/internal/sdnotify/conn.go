// Package sdnotify reports a service's state to systemd, as sd_notify(3) does, and receives such
// reports from a child process in order to pass them on.
package sdnotify

import (
	"fmt"
	"net"
	"os"
	"strings"
)

// A Conn is a connection to systemd. It is safe for concurrent use.
type Conn struct{ socket *net.UnixConn }

// Dial connects to the socket that NOTIFY_SOCKET names. Without that variable, it returns a nil
// Conn, whose Notify and Close do nothing.
func Dial() (*Conn, error) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil, nil
	}
	if !strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "@") { // @ marks an abstract socket
		return nil, fmt.Errorf("NOTIFY_SOCKET=%s: not the path of a socket; only systemd should set it", path)
	}
	socket, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("NOTIFY_SOCKET: %w; only systemd should set it", err)
	}
	return &Conn{socket}, nil
}

// Notify sends lines such as READY=1. It ignores errors: the service works without systemd, too.
func (c *Conn) Notify(state string) {
	if c != nil {
		_, _ = c.socket.Write([]byte(state))
	}
}

// Close closes the connection.
func (c *Conn) Close() {
	if c != nil {
		_ = c.socket.Close()
	}
}
