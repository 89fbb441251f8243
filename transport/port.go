package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/transport/internal/clientcerts"
	"github.com/lockd-io/lockd/transport/internal/gate"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Options configures a Port. The zero value is valid.
type Options struct {
	// Logger receives warnings about connections that cannot be accepted. If it is nil, nothing is
	// logged.
	Logger *slog.Logger
	// Credentials make the port require TLS. The caller retains ownership. If they are nil, nothing
	// is encrypted.
	Credentials *certs.Credentials
	// Network is where the port listens, and where its node dials. The default is TCP.
	Network Network

	// Test overrides for the constants of the same names.
	sniffTimeout           time.Duration
	pendingMax, clientsMax int
	slots                  int // of the gate, instead of one per CPU
}

func (o *Options) network() Network { return cmp.Or[Network](o.Network, TCP{}) }

// A Port is one listening socket for several protocols. It reads the first bytes of each connection
// and passes it to the listener of that protocol. All methods are safe for concurrent use.
type Port struct {
	socket    net.Listener
	options   Options
	names     *dnscache.Cache
	mu        sync.Mutex          // guards listeners; never held across I/O
	listeners []*protocolListener // one per known protocol
	pending   pendingConns
	usage     *usage.Table // clients' resource usage

	accepted, evicted, unknown, refused, abandoned, delayed atomic.Uint64

	overload overload

	panics *contain.Panics // shared by all protocols

	certificates clientcerts.Table
	gate         *gate.Gate      // schedules TLS handshakes; see gatedConn
	turnstile    *gate.Turnstile // for clients' reads and writes

	lastNodeWarning, lastClientWarning atomic.Int64 // Unix time in nanoseconds

	// Used only by the accept loop:
	descriptors descriptors
	lastWarning time.Time // time of the last warning about descriptors

	open      context.Context // canceled when Close starts
	stop      context.CancelFunc
	closeOnce sync.Once
	work      sync.WaitGroup
}

// Listen opens a Port on a TCP address, HOST:PORT. If PORT is 0, it chooses a free port. A
// protocol's connections are refused until Listener is called for it.
func Listen(address string, o Options) (*Port, error) {
	listener, err := o.network().Listen(address)
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("transport: %w: stop the process that uses it, or listen on another port", err)
	}
	if err != nil {
		return nil, fmt.Errorf("transport: %w", err)
	}
	return NewPort(listener, o), nil
}

// NewPort creates a Port from an existing socket and takes ownership of it.
func NewPort(listener net.Listener, o Options) *Port {
	o.Logger = logqueue.New(o.Logger)
	o.sniffTimeout = cmp.Or(o.sniffTimeout, SniffTimeout)
	o.pendingMax = cmp.Or(o.pendingMax, PendingMax)
	o.clientsMax = cmp.Or(o.clientsMax, ClientsMax)
	p := &Port{
		socket: listener, options: o, usage: usage.New().WithLimit(usage.Connections, o.clientsMax),
		gate: gate.New(cmp.Or(o.slots, runtime.GOMAXPROCS(0))), turnstile: gate.NewTurnstile(runtime.GOMAXPROCS(0)),
		panics: contain.New(o.Logger), names: dnscache.New(o.network().Lookup),
	}
	p.open, p.stop = context.WithCancel(context.Background())
	p.options.warnIfLimitLow()
	for _, protocol := range []Protocol{Node, GRPC, HTTP, RESP, TLS} {
		p.listenerOf(protocol)
	}
	p.work.Go(p.acceptLoop)
	return p
}

// Listener returns the listener for a protocol, which can be predefined or the caller's own. It
// panics if the port could not distinguish the protocol from another.
//
// Node connections start with the handshake: pass each to Accept without reading from it. They are
// pending until Accept returns, and can be evicted meanwhile.
func (p *Port) Listener(protocol Protocol) net.Listener { return p.listenerOf(protocol).activate() }

// Decline replaces the Refusal of a protocol that the port will never serve, because that asks
// clients to retry. It has no effect on a protocol for which Listener has been called.
func (p *Port) Decline(protocol Protocol, refusal string) {
	l := p.listenerOf(protocol)
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.active {
		l.refusal = refusal
	}
}

// NodeListener returns the listener for connections from other nodes.
func (p *Port) NodeListener() net.Listener { return p.Listener(Node) }

func (p *Port) listenerOf(protocol Protocol) *protocolListener {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range p.listeners {
		if l.protocol.Name == protocol.Name {
			return l
		}
	}
	protocol.mustBeValid(p.listeners)
	l := newProtocolListener(protocol, p.socket.Addr())
	if p.open.Err() != nil {
		_ = l.Close()
	}
	p.listeners = append(p.listeners, l)
	return l
}

// known returns the listeners of all known protocols.
func (p *Port) known() []*protocolListener {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.listeners
}

// Credentials returns Options.Credentials.
func (p *Port) Credentials() *certs.Credentials { return p.options.Credentials }

// Network returns Options.Network, or its default.
func (p *Port) Network() Network { return p.options.network() }

// Names returns the cache through which the port's node resolves names. Close closes it.
func (p *Port) Names() *dnscache.Cache { return p.names }

// Panics returns the panic handler for code that serves the port's connections.
func (p *Port) Panics() *contain.Panics { return p.panics }

// Usage returns the quota table for the port's clients.
func (p *Port) Usage() *usage.Table { return p.usage }

// Addr returns the address on which the port listens.
func (p *Port) Addr() net.Addr { return p.socket.Addr() }

// Stats holds connection counts since the port was opened.
type Stats struct {
	Accepted uint64 `counter:"lockd_connections_accepted_total" help:"Connections accepted from clients and nodes."`
	// Evicted counts pending connections closed to make room for new ones.
	Evicted uint64 `counter:"lockd_connections_closed_total,reason=evicted" help:"Connections that were closed without being served."`
	// Unknown counts connections whose protocol was unknown or not identified in time.
	Unknown uint64 `counter:"lockd_connections_closed_total,reason=unknown"`
	// Refused counts connections that hit a limit or whose protocol has no listener.
	Refused uint64 `counter:"lockd_connections_closed_total,reason=refused"`
	// Abandoned counts connections whose peer left before the node got to their TLS handshake.
	Abandoned uint64 `counter:"lockd_connections_closed_total,reason=abandoned"`

	Queued  int    `gauge:"lockd_handshakes_queued" help:"TLS handshakes that wait for CPU time."`
	Delayed uint64 `counter:"lockd_handshakes_delayed_total" help:"TLS handshakes that were queued for a second or more."`
	Panics  uint64 `counter:"lockd_panics_total" help:"Panics while serving a connection. Each one closed its connection and is a bug."`
	Clients int    `gauge:"lockd_client_connections" help:"Open client connections."`
}

// Stats returns the current counts.
func (p *Port) Stats() Stats {
	return Stats{
		Accepted: p.accepted.Load(), Evicted: p.evicted.Load(), Unknown: p.unknown.Load(),
		Refused: p.refused.Load(), Clients: p.usage.Total(usage.Connections), Panics: p.panics.Total(),
		Abandoned: p.abandoned.Load(), Queued: p.gate.Waiting(), Delayed: p.delayed.Load(),
	}
}

// Close stops listening, closes all listeners and pending connections, and waits for the port's
// goroutines to exit. It does not close client connections that a listener has returned, or node
// connections that have completed the handshake.
func (p *Port) Close() error {
	var err error
	p.closeOnce.Do(func() {
		p.stop()
		p.names.Close()
		err = p.socket.Close()
		for _, l := range p.known() {
			_ = l.Close()
		}
		p.pending.closeAll()
	})
	p.work.Wait()
	p.gate.Close()
	logqueue.Flush(p.options.Logger)
	return err
}
