package serve

import (
	"fmt"
	"net"
	"os"
	"strings"
)

// A notifier reports startup and shutdown to systemd through NOTIFY_SOCKET; see sd_notify(3). A
// nil notifier does nothing.
//
// It does not support the watchdog. A node exits by itself if its disk hangs or its state is
// corrupt, and killing one that is merely slow would cause an election.
type notifier struct{ conn *net.UnixConn }

// newNotifier connects to systemd's socket, if any, and removes the variable, so that child
// processes do not use it.
func newNotifier() (*notifier, error) {
	path := os.Getenv("NOTIFY_SOCKET")
	if path == "" {
		return nil, nil
	}
	_ = os.Unsetenv("NOTIFY_SOCKET")
	if !strings.HasPrefix(path, "/") && !strings.HasPrefix(path, "@") { // @ marks an abstract socket
		return nil, fmt.Errorf("NOTIFY_SOCKET=%s: not the path of a socket; only systemd should set it", path)
	}
	conn, err := net.DialUnix("unixgram", nil, &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		return nil, fmt.Errorf("NOTIFY_SOCKET: %w; only systemd should set it", err)
	}
	return &notifier{conn}, nil
}

// notify sends a state. It ignores errors: the node works without systemd, too.
func (m *notifier) notify(state string) {
	if m != nil {
		_, _ = m.conn.Write([]byte(state))
	}
}

func (m *notifier) close() {
	if m != nil {
		_ = m.conn.Close()
	}
}
