// Package gossip disseminates node addresses with HashiCorp's memberlist. It lets members that have
// moved find each other, and new nodes find every member, even if Join lists only some of them.
//
// It has no socket and no key of its own: it runs over the same authenticated streams as Raft.
//
// Invariant: gossip is only a hint. Any authenticated node can claim anything, so gossip never
// grants membership or proves an identity. A gossiped address is used like a Join address: the node
// there is asked who it is. A cluster keeps working if gossip is silent or wrong.
package gossip

import (
	"context"
	"log"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/internal/dnscache"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// searchInterval is how often a node that is alone, or misses a member, tries the addresses at
	// which gossip knows no node. Otherwise it does so every idleSearchInterval.
	searchInterval     = time.Second
	idleSearchInterval = 10 * time.Second
	// No decision depends on how soon a dead node is detected, so probes are rare.
	probeInterval = 2 * time.Second
	probeTimeout  = time.Second
	// spreadInterval is how often a node passes on what it has learned. It also wakes an idle node.
	spreadInterval = 500 * time.Millisecond
)

// A Gossip is this node's gossip endpoint. It runs whether or not the node is a member, so a node
// whose own Join addresses are all dead is still discovered if another node lists it.
type Gossip struct {
	Options
	transport *streamTransport
	nodes     *liveNodes
}

type Options struct {
	Address string          // this node's advertised address, which is its name in memberlist
	Join    []string        // Config.Join
	Members func() []string // returns the other members' addresses, from Raft's configuration
	Names   *dnscache.Cache
	// Dial opens an authenticated stream, whose other end is passed to Serve.
	Dial   func(ctx context.Context, address string) (net.Conn, error)
	Logger *slog.Logger
}

func New(o Options) *Gossip {
	return &Gossip{Options: o, transport: newTransport(o.Dial), nodes: newLiveNodes()}
}

// Run gossips until ctx is done, and then closes all streams.
func (g *Gossip) Run(ctx context.Context) {
	list, err := memberlist.Create(g.config())
	if err != nil {
		g.Logger.Error("no gossip", "error", err)
		_ = g.transport.Shutdown() // never fails
		return
	}
	var joins sync.WaitGroup
	var joining sync.Map // by address, so that a silent one neither delays the others nor piles up
	for ctx.Err() == nil {
		members := g.Members()
		// A restarted node responds to its peers' pings, but memberlist does not add their senders.
		known := slices.Concat(g.Join, members, g.transport.recipients())
		for _, address := range slices.DeleteFunc(known, g.nodes.has) {
			if _, busy := joining.LoadOrStore(address, nil); !busy {
				joins.Go(func() {
					defer joining.Delete(address)
					g.join(ctx, list, address)
				})
			}
		}
		every := idleSearchInterval
		if missing := slices.DeleteFunc(members, g.nodes.has); len(missing) > 0 || len(g.Addresses()) == 0 {
			every = searchInterval
		}
		wait.For(ctx, nil, wait.Tick(every))
	}
	_ = list.Shutdown() // never fails
	joins.Wait()
}

// join exchanges node lists with each unknown address of a name.
func (g *Gossip) join(ctx context.Context, list *memberlist.Memberlist, name string) {
	var joins sync.WaitGroup
	addresses, _ := g.Names.Resolve(ctx, name) // Run tries again
	for _, address := range slices.DeleteFunc(addresses, g.nodes.has) {
		joins.Go(func() {
			_, _ = list.Join([]string{address + "/" + placeholderHost}) // memberlist logs a failure
		})
	}
	joins.Wait()
}

func (g *Gossip) config() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.Address
	c.Transport = g.transport
	c.RequireNodeNames = true
	c.DisableTcpPings = true // every ping already travels over TCP
	c.ProtocolVersion = memberlist.ProtocolVersionMax
	c.TCPTimeout = streamTimeout
	c.ProbeInterval = probeInterval
	c.ProbeTimeout = probeTimeout
	c.GossipInterval = spreadInterval
	c.AwarenessMaxMultiplier = 1 // so that a probe outlasts Run by at most probeInterval
	c.EnableCompression = false  // see filter.go
	c.MsgpackUseNewTimeFormat = true
	c.Events = g.nodes
	c.Alive = g.nodes
	c.Logger = log.New(libraryLog{g.Logger}, "", 0)
	return c
}

// Serve handles a stream from an authenticated node until it ends, and closes it.
func (g *Gossip) Serve(c net.Conn) error { return g.transport.serve(c) }

// Addresses returns the sorted addresses of the other live nodes.
func (g *Gossip) Addresses() []string {
	return slices.DeleteFunc(g.nodes.all(), func(address string) bool { return address == g.Address })
}

// libraryLog receives memberlist's log lines. They are logged only for debugging, since no decision
// depends on them.
type libraryLog struct{ to *slog.Logger }

// Write implements io.Writer. Each call is one line, with its level in brackets.
func (l libraryLog) Write(line []byte) (int, error) {
	level, text := hashilog.LevelTrace, strings.TrimSpace(string(line))
	if rest, found := strings.CutPrefix(text, "["); found {
		name, message, _ := strings.Cut(rest, "] ")
		if name == "ERR" || name == "WARN" {
			level = slog.LevelDebug
		}
		text = strings.TrimPrefix(message, "memberlist: ")
	}
	l.to.Log(context.Background(), level, "gossip", "message", text)
	return len(line), nil
}
