package etcd

import (
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// Protocol adds etcd's gRPC services and its JSON API to a node's port, as an element of
// server.Config.Protocols. With a policy, clients log in with an auth token as their password.
//
// Experimental: it can change or be removed in a minor release.
type Protocol struct{}

type metrics struct {
	Watches int `gauge:"lockd_etcd_watches" help:"etcd watches at this node."`
}

// Start implements server.Protocol.
func (Protocol) Start(_ *transport.Port, h *host.Host) (host.Extension, error) {
	s := newServer(h.Service, h.Node, h.Logger)
	g, err := newGateway(s)
	if err != nil {
		return host.Extension{}, err
	}
	return host.Extension{
		Register:  s.Register,
		Handler:   g,
		Metrics:   func() any { return metrics{Watches: s.Watches()} },
		Interrupt: s.Close,
		Abort:     g.Close,
	}, nil
}
