// Package mirror makes an embedded server mirror its locks to a Redis server, as "lockd serve
// --mirror" does. Add a [Protocol] to server.Config.Protocols, with the same fields on every node.
//
// The locks stay in the cluster. The leader writes a hash that describes each published lock, and
// no lock ever waits for Redis. docs/operate/redis-mirror.md shows the hash.
//
// To serve Redis clients from the node instead, use package transport/resp.
package mirror

import (
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/mirror"
)

// Protocol mirrors locks to Redis, as an element of server.Config.Protocols. The server opens even
// if Redis is unreachable: its log, its metrics and "lockd doctor" report that.
type Protocol struct {
	// URL is the Redis server: redis://[USER:PASSWORD@]HOST:PORT/DB. It is required. TLS and
	// Sentinel are as in package lockapi/redis. Redis Cluster and Redlock are not supported.
	URL string
	// Publish lists the prefixes of the names that get the hash lockd:held:NAME. "*" means all. It
	// must not be empty.
	Publish []string
}

// Validate returns an error for invalid fields. It reads the URL's certificate files, but does not
// connect. server.Open calls it.
func (p Protocol) Validate() error { return p.options().Check() }

// Start implements server.Protocol.
func (p Protocol) Start(_ *transport.Port, h *host.Host) (host.Extension, error) {
	o := p.options()
	o.Logger = h.Logger
	o.Follow = func() (mirror.Changes, error) { return h.Node.Follow(0) }
	m, err := mirror.Start(h.Node, *o)
	if err != nil {
		return host.Extension{}, err
	}
	return host.Extension{
		Metrics: func() any { return m.Metrics() },
		Mirror:  func() ([]admin.MirrorTrouble, error) { return m.Troubles(), m.Problem() },
		Close:   m.Close,
	}, nil
}

func (p Protocol) options() *mirror.Options {
	return &mirror.Options{URL: p.URL, Publish: p.Publish}
}
