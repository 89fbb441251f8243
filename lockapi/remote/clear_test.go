package remote

import (
	"context"
	"net"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
)

// An auth token is only sent unencrypted to this host: an eavesdropper on any network, even a
// private one, could use it.
func TestAuthTokenInClear(t *testing.T) {
	clear, secured := Options{AuthTokenFile: "token"}, Options{AuthTokenFile: "token", TLS: certs.Files{CA: "ca"}}
	for address, may := range map[string]bool{
		"127.0.0.1": true, "::1": true, "10.0.0.1": false, "192.168.0.1": false, "169.254.0.1": false, "fd00::1": false,
		"203.0.113.1": false,
	} {
		ip := net.ParseIP(address)
		if err := clear.checkClear(ip); (err == nil) != may {
			t.Errorf("%s in clear: %v", address, err)
		}
		if err := secured.checkClear(ip); err != nil {
			t.Errorf("%s with TLS: %v", address, err)
		}
	}
}

// A distantConn appears to lead to another host.
type distantConn struct{ net.Conn }

func (distantConn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)} }

// Where a host name leads is known only after dialing it.
func TestAuthTokenIsNotSentToDistantName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	o := Options{AuthTokenFile: file, Dial: func(context.Context, string) (net.Conn, error) {
		near, far := net.Pipe()
		return distantConn{near}, far.Close()
	}}
	replaceFile(t, o.AuthTokenFile, "secret")
	_, err := (&Backend{options: o}).statusAt(t.Context(), "a:1", "a:1")
	assert.ErrorIs(t, err, dial.ErrClear)
}
