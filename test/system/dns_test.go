//go:build root

package system

import (
	"sync/atomic"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/dnstest"
)

// A zone maps names to their IPv4 addresses.
type zone map[string][]string

// serveNames starts a DNS server on a host, and makes all hosts use it. Its zone is empty until the
// caller replaces it.
func (w *network) serveNames(host int, search string) (setZone func(*zone)) {
	w.t.Helper()
	var current atomic.Pointer[zone]
	current.Store(new(zone))
	lookup := func(name string, _ bool) ([]string, error) { return (*current.Load())[name], nil }
	var server *dnstest.Server
	require.NoError(w.t, w.host(host).Enter(func() (err error) {
		server, err = dnstest.Listen(w.address(host)+":53", lookup)
		return err
	}))
	w.t.Cleanup(func() { assert.NoError(w.t, server.Close()) })
	w.etcFiles("resolv.conf", "nameserver "+w.address(host)+"\nsearch "+search+"\noptions ndots:5\n")
	return current.Store
}
