// Package gossip disseminates node addresses using HashiCorp's memberlist.
//
// Invariant: gossip is only a hint. Any holder of the cluster key can claim anything, so gossip
// never grants membership or proves an identity.
package gossip

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/lockd-io/lockd/cluster/internal/links/hashilog"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/internal/wait"
)

// Gossiped addresses are used like Join addresses: the node there is asked for its identity over an
// authenticated stream. A cluster keeps working if gossip is silent or wrong.
//
// A node gossips for its whole lifetime, whether or not it is a member. So a node is discovered
// even if its own Join addresses are all dead: members keep trying their Join addresses, and share
// their member lists with the nodes there.

const (
	// aloneInterval is how often a node without peers retries all known addresses.
	aloneInterval = time.Second
	// missingInterval is how often a node with peers retries the addresses of missing nodes.
	missingInterval = 10 * time.Second
	// gossipMembersMax limits the number of tracked nodes. It far exceeds the size of any cluster.
	gossipMembersMax = 256
	// With gossipProbeInterval and gossipProbeTimeout, a dead node is detected within seconds,
	// which suffices because no decision depends on it. After Close, a probe ends within the
	// interval.
	gossipProbeInterval = 500 * time.Millisecond
	gossipProbeTimeout  = 200 * time.Millisecond
	// gossipLeaveTimeout is how long a stopping node waits for its departure to be broadcast.
	gossipLeaveTimeout = time.Second
)

// A Gossip is this node's gossip endpoint.
type Gossip struct {
	Options
	self      nodeMeta
	transport *gossipTransport
	key       []byte // derived from the cluster key; used for gossip only
	log       *libraryLog

	list atomic.Pointer[memberlist.Memberlist] // nil until Run has created it
	left atomic.Bool

	mu    sync.Mutex // guards the field below
	nodes map[string]nodeMeta
}

type Options struct {
	ID, Address string          // this node's ID and advertised address
	ClusterKey  []byte          // may be empty on loopback only
	Join        []string        // node or gossip addresses
	Known       func() []string // returns the members' addresses from Raft's configuration
	Logger      *slog.Logger
}

// New opens the gossip sockets on the port above bound.
func New(bound net.Addr, o Options) (*Gossip, error) {
	key := gossipKey(o.ClusterKey)
	filter, err := newFilter(key)
	if err != nil {
		return nil, fmt.Errorf("cluster: gossip: %w", err)
	}
	address, ok := member.PortAbove(bound.String())
	if !ok {
		return nil, fmt.Errorf("cluster: gossip needs the port above %s: listen on a lower port, or disable gossip", bound)
	}
	g := &Gossip{
		Options: o, self: nodeMeta{o.ID, o.Address}, key: key,
		log: &libraryLog{o.Logger, hashilog.NewRepeats()}, nodes: make(map[string]nodeMeta),
	}
	if g.transport, err = listenGossip(address, filter, g.log.refused); err != nil {
		return nil, err
	}
	return g, nil
}

// Run gossips until ctx is done.
func (g *Gossip) Run(ctx context.Context) {
	defer g.Close()
	list := g.create(ctx)
	if list == nil {
		return
	}
	for ctx.Err() == nil {
		g.joinMissing(ctx, list)
		every := missingInterval
		if len(g.Members()) < 2 {
			every = aloneInterval
		}
		wait.For(ctx, nil, every+mathrand.N(every/4))
	}
}

// create starts memberlist once this node knows its own address. It returns nil if ctx is done
// first or memberlist fails to start.
func (g *Gossip) create(ctx context.Context) *memberlist.Memberlist {
	above, _ := member.PortAbove(g.self.address)
	host, port, _ := net.SplitHostPort(above)
	number, _ := strconv.Atoi(port)
	own := g.ownAddress(ctx, host)
	if own == nil {
		return nil
	}
	g.transport.start(own, number)
	list, err := memberlist.Create(g.config(number))
	if err != nil {
		g.log.logOnce(slog.LevelError, "no gossip", err)
		return nil
	}
	g.list.Store(list)
	return list
}

func (g *Gossip) config(port int) *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name = g.self.address
	c.Label = gossipLabel
	c.SecretKey = g.key
	c.Transport, c.ProtocolVersion = g.transport, memberlist.ProtocolVersionMax
	c.BindPort, c.AdvertisePort = port, port
	c.TCPTimeout = gossipTimeout
	c.ProbeInterval = gossipProbeInterval
	c.ProbeTimeout = gossipProbeTimeout
	c.AwarenessMaxMultiplier = 1
	// A node's name here is its advertised address, which can be a DNS name. Accept a new IP
	// address for it once the old one is dead; by default memberlist must first forget the node.
	c.DeadNodeReclaimTime = time.Nanosecond
	c.EnableCompression = false // see filter.go
	c.MsgpackUseNewTimeFormat = true
	c.Delegate = delegate{g}
	c.Events = delegate{g}
	c.Alive = delegate{g}
	c.Logger = log.New(g.log, "", 0)
	return c
}

// joinMissing contacts the nodes that gossip does not know yet.
func (g *Gossip) joinMissing(ctx context.Context, list *memberlist.Memberlist) {
	var missing []string
	present := g.Members()
	for _, address := range slices.Concat(g.Join, g.Known()) {
		beneath, _ := member.PortBelow(address)
		if !slices.ContainsFunc(present, func(m nodeMeta) bool { return m.address == address || m.address == beneath }) {
			missing = append(missing, address)
		}
	}
	slices.Sort(missing)
	for _, address := range slices.Compact(missing) {
		above, _ := member.PortAbove(address)
		for _, try := range []string{above, address} { // address can be a node's or a gossip address
			if g.joinAt(ctx, list, try) {
				break
			}
			if ctx.Err() != nil || g.left.Load() {
				return
			}
		}
	}
}

// joinAt contacts all addresses of a DNS name, and reports whether any responded.
func (g *Gossip) joinAt(ctx context.Context, list *memberlist.Memberlist, name string) (joined bool) {
	for _, address := range member.Resolve(ctx, name) {
		if ctx.Err() != nil || g.left.Load() {
			return joined
		}
		if _, err := netip.ParseAddrPort(address); err == nil { // otherwise it did not resolve
			n, _ := list.Join([]string{address})
			joined = joined || n > 0
		}
	}
	return joined
}

// Members returns the live nodes, including this one, sorted by address.
func (g *Gossip) Members() []nodeMeta {
	g.mu.Lock()
	defer g.mu.Unlock()
	var all []nodeMeta
	for _, m := range g.nodes {
		all = append(all, m)
	}
	slices.SortFunc(all, func(a, b nodeMeta) int { return strings.Compare(a.address, b.address) })
	return all
}

// Addresses returns the addresses of the other live nodes.
func (g *Gossip) Addresses() []string {
	var all []string
	for _, m := range g.Members() {
		if m.address != g.self.address {
			all = append(all, m.address)
		}
	}
	return all
}

// Leave announces that this node is stopping, and waits for at most gossipLeaveTimeout. Afterwards
// the node still receives gossip, but no longer participates.
func (g *Gossip) Leave() error {
	list := g.list.Load()
	if list == nil || g.left.Swap(true) {
		return nil
	}
	return list.Leave(gossipLeaveTimeout)
}

// Close stops gossiping. It is idempotent.
func (g *Gossip) Close() error {
	g.left.Store(true)
	if list := g.list.Load(); list != nil {
		_ = list.Shutdown()
	}
	return g.transport.Shutdown()
}

// libraryLog receives memberlist's log lines. They are logged only for debugging, since no decision
// depends on them. The exception is a peer with a different key, which is logged as a warning once
// a minute.
type libraryLog struct {
	to      *slog.Logger
	repeats *hashilog.Repeats
}

// Write implements io.Writer. Each call is one line, with its level in brackets.
func (l *libraryLog) Write(line []byte) (int, error) {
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

// refused logs input that the filter rejected.
func (l *libraryLog) refused(from net.Addr, why error) {
	host, _, _ := net.SplitHostPort(from.String())
	if !errors.Is(why, errNoLabel) && l.repeats.Due(host+"\x00"+why.Error()) {
		l.to.Warn("gossip refused", "from", host, "why", why)
	}
}

// logOnce logs an error, unless it was logged within the last minute.
func (l *libraryLog) logOnce(level slog.Level, what string, err error) {
	if l.repeats.Due(what + "\x00" + err.Error()) {
		l.to.Log(context.Background(), level, what, "error", err)
	}
}
