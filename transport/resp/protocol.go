package resp

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// Protocol adds the Redis protocol to a node's port, as an element of server.Config.Protocols. The
// zero value is valid. To require a password, set server.Config.PolicyFile: a Redis client sends
// its auth token as the password.
//
// Experimental: it can change or be removed in a minor release.
type Protocol struct {
	// Scripts enables Lua scripts, with which most lock libraries release their locks. They run in
	// worker processes, for which the node re-executes this program, so main must first call
	// [github.com/lockd-io/lockd/transport/resp/worker.Main]. Without Scripts, EVAL fails.
	Scripts bool
}

// Start implements server.Protocol.
func (p Protocol) Start(port *transport.Port, h *host.Host) (host.Extension, error) {
	o := options{
		Logger: h.Logger,
		Follow: func() (changeStream, error) { return h.Node.Follow(0) },
		Replay: func(after api.Index) (changeStream, error) { return h.Node.Follow(after) },
	}
	if p.Scripts {
		o.StartWorker = script.Self
	}
	s := newServer(h.Service, o)
	return host.Extension{
		Server:   s,
		Listener: port.Listener(transport.RESP),
		Metrics:  func() any { return s.Scripts() },
	}, nil
}
