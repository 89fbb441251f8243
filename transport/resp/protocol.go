package resp

import (
	"crypto/sha256"
	"crypto/subtle"
	"errors"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
	"github.com/lockd-io/lockd/transport/resp/internal/script"
	"github.com/lockd-io/lockd/transport/serving/host"
)

// Protocol adds the Redis protocol to a node's port, as an element of server.Config.Protocols. The
// zero value is valid.
//
// Experimental: it can change or be removed in a minor release.
type Protocol struct {
	// Password, if not empty, is required from Redis clients, as with Redis's requirepass. It does
	// not protect the node's other protocols: a policy does. The two cannot be combined.
	Password string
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
	if p.Password != "" {
		if h.Service.Authorizer.HasPolicy() {
			return host.Extension{}, errors.New(
				"resp: Password cannot be used with a policy: add it to the policy as an auth token")
		}
		o.Authenticate = requirePassword(p.Password)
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

// requirePassword returns a function that accepts only the default user with a password. It
// compares hashes, so that its time reveals neither the password nor its length.
func requirePassword(password string) func(user, given string) bool {
	want := sha256.Sum256([]byte(password))
	return func(user, given string) bool {
		got := sha256.Sum256([]byte(given))
		return subtle.ConstantTimeCompare(got[:], want[:]) == 1 && user == "default"
	}
}
