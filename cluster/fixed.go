package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/bootstrap"
	"github.com/lockd-io/lockd/cluster/internal/membership/gossip"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/cluster/internal/replication/leader"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/transport"
)

// fixedMode is the mode without Config.Voters. membership.go compares it with a fleet.
type fixedMode struct{ node *Node }

func (m fixedMode) refused(why error) { m.node.fail(why) }

func (fixedMode) dispensable(member.Ref) bool { return false }

func (m fixedMode) createParts() {
	n := m.node
	g := gossip.New(gossip.Options{
		Address: n.address, Join: n.cfg.Join, Members: n.peers.MemberAddresses, Names: n.port.Names(), Logger: n.cfg.Logger,
		Dial: func(ctx context.Context, address string) (net.Conn, error) {
			return n.peers.Dial(ctx, transport.KindGossip, address)
		},
	})
	n.members = n.newManager(n.cfg.Join, g.Addresses)
	n.driver = bootstrap.New(n.bootstrapOptions(n.cfg.Join, g.Addresses))
	n.discovery = fixedDiscovery{n, g}
	n.lifecycle = fixedLifecycle{n, g}
	n.spares = noSpares{n}
	n.suspension = noSuspension{}
	n.durability = durable{}
	n.reporter = fixedReporter{n, g}
}

type fixedDiscovery struct {
	node   *Node
	gossip *gossip.Gossip
}

func (d fixedDiscovery) serve(conn *transport.Conn) {
	n := d.node
	if conn.Kind == transport.KindFleet {
		n.peers.LogRefusal(conn.Peer.ID, errors.New("it manages its own membership (Voters), and this node does not"))
		conn.Close()
		return
	}
	if err := d.gossip.Serve(conn); err != nil && n.ctx.Err() == nil {
		n.cfg.Logger.Debug("gossip stream ended", "peer", conn.Peer.ID, "error", err)
	}
}

func (fixedDiscovery) clocks() map[string]api.WallTime { return nil }

func (d fixedDiscovery) rival() *member.Rival { return d.node.peers.Rival() }

// A fixedLifecycle leaves every change to the operator. A node that closes remains a voter.
type fixedLifecycle struct {
	node   *Node
	gossip *gossip.Gossip
}

func (l fixedLifecycle) start() {
	n := l.node
	n.background.Go(func() { l.gossip.Run(n.ctx) })
	n.background.Go(func() { n.peers.WatchRivals(n.ctx) })
}

func (fixedLifecycle) lead(context.Context, *leader.Leader) {}

func (fixedLifecycle) handOver(context.Context) error { return nil }

func (fixedLifecycle) recover(admin.Recovery) (none admin.RecoveryPlan, err error) {
	return none, fmt.Errorf("cluster: %w: membership is manual, because Voters is not set", backend.ErrUnsupported)
}

type noSpares struct{ node *Node }

func (noSpares) selfIsSpare() bool     { return false }
func (noSpares) selfIsConnected() bool { return false }
func (noSpares) behind() string        { return "" }

func (s noSpares) finalize(ctx context.Context, dryRun bool) (admin.Upgrade, error) {
	return s.node.finalize(ctx, nil, dryRun)
}

func (noSpares) serveUpgrade(context.Context, peers.Request) peers.Reply {
	return peers.Reply{Refusal: peers.Refusal{Code: peers.RefusedUnavailable, Reason: "is not in a fleet"}}
}

type noSuspension struct{}

func (noSuspension) active() bool            { return false }
func (noSuspension) reason() string          { return "" }
func (noSuspension) quietFor() time.Duration { return 0 }

// durable is for nodes that keep their data directories.
type durable struct{}

func (durable) forgets() string                                                 { return "" }
func (durable) needsState(*api.Command) bool                                    { return false }
func (durable) checkCommand(*api.Command) api.Result                            { return api.Result{} }
func (durable) checkBackup(*fsm.State, admin.Restore) error                     { return nil }
func (durable) closeLostSlot(_ *api.Command, respond pending.Func) pending.Func { return respond }

type fixedReporter struct {
	node   *Node
	gossip *gossip.Gossip
}

func (r fixedReporter) ready() error { return r.node.Health() }

func (r fixedReporter) leaderChanges() <-chan struct{} { return r.node.leadership.Current().Changed }

func (r fixedReporter) checkDataDir() error {
	n := r.node
	if _, err := os.Stat(filepath.Join(n.cfg.DataDir, datadir.IdentityFile)); errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("the data directory %s was emptied while the node was running, so it will need "+
			"%s after its next start", n.cfg.DataDir,
			usertext.Command("lockd members replace", n.cfg.ID, n.cfg.ID, n.address))
	}
	return nil
}

func (r fixedReporter) waitReason() string {
	if waits := r.node.driver.Status(); waits != "" {
		return waits
	}
	return r.node.members.NoLeaderReason()
}

func (fixedReporter) addStatus(*admin.Status) {}

func (r fixedReporter) addMetrics(m *admin.Metrics) { m.GossipMembers = 1 + len(r.gossip.Addresses()) }
