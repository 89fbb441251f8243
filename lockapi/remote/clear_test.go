package remote

import (
	"net"
	"testing"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// A token is only sent unencrypted to this host: an eavesdropper on any network, even a private
// one, could use it.
func TestTokenInClear(t *testing.T) {
	clear, secured := Options{TokenFile: "token"}, Options{TokenFile: "token", TLS: certs.Files{CA: "ca"}}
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
