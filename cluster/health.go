package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/version"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// MembersHealth polls all members, and returns their reports in ID order once each has responded or
// timed out. Every call connects to every member, so it is for diagnostics, not for decisions.
func (n internalNode) MembersHealth(ctx context.Context) []admin.NodeHealth {
	return n.pollHealth(ctx, false)
}

// ExamineMembers is MembersHealth, but each member first commits a command, and each voter checks
// its links again. A member that fails needs testCommandTimeout to say so.
func (n internalNode) ExamineMembers(ctx context.Context) []admin.NodeHealth {
	return n.pollHealth(ctx, true)
}

func (n internalNode) pollHealth(ctx context.Context, fresh bool) []admin.NodeHealth {
	status, _ := n.Status(ctx) // never fails
	all := make([]admin.NodeHealth, len(status.Nodes))
	var polls sync.WaitGroup
	for i, m := range status.Nodes {
		all[i].ID = m.ID
		if m.ID == n.cfg.ID || n.spares.selfIsSpare() { // members respond only to members
			continue
		}
		polls.Go(func() {
			r, err := n.peers.Query(ctx, m.ID, peers.Request{Kind: peers.RequestHealth, Fresh: fresh})
			if err == nil && r.Health != nil {
				h := *r.Health
				// The member responded after this node had applied status.AppliedIndex.
				h.ID = m.ID
				h.Responded = true
				h.Behind = uint64(max(status.AppliedIndex, h.Applied) - h.Applied)
				all[i] = h
			}
		})
	}
	own := n.testedHealth(fresh)
	polls.Wait()
	own.Applied = n.machine.AppliedIndex() // as of the last response
	for _, h := range all {
		own.Behind = max(own.Behind, uint64(max(h.Applied, own.Applied)-own.Applied))
	}
	if i := slices.IndexFunc(all, func(h admin.NodeHealth) bool { return h.ID == own.ID }); i >= 0 {
		all[i] = *own
	}
	for i := range all {
		if all[i].Responded {
			all[i].WallClock, _ = n.clockOf(all[i].ID) // each response has renewed it
		}
	}
	return all
}

func (n *Node) ownHealth() *admin.NodeHealth {
	join := n.driver.SeedProblem(n.members.Voters())
	status, _ := n.internal().Status(n.ctx) // never fails
	space := n.storage.Space()
	links, _ := n.links()
	troubles, mirrorProblem := n.mirroring()
	return &admin.NodeHealth{
		ID: status.Node, Responded: true, Term: status.Term, Applied: status.AppliedIndex,
		DiskFree: space.Free, DiskSize: space.Size, DiskLow: space.Low,
		Waiting: status.Waiting, Condition: status.Condition, Links: links, Join: join,
		Commits: n.machine.History.Commits(), ClientCertificates: n.port.ClientCertificates(),
		Quotas: n.port.Usage().NearQuotas(), Mirror: mirrorProblem, MirrorTroubles: troubles, Rival: n.rivalProblem(),
		Overload: n.port.Overload(), CommitWait: n.commitWait(), SparesBehind: n.spares.behind(),
	}
}

func (n *Node) rivalProblem() string {
	rival := n.discovery.rival()
	if rival == nil {
		return ""
	}
	return fmt.Sprintf("a second cluster can grant the same locks: node %q at %s is in cluster %s, "+
		"but this node is in cluster %s", rival.ID, rival.Address, rival.Cluster, n.identity.ClusterID())
}

// testCommandTimeout is as long as a check of a link may take, which runs alongside.
const testCommandTimeout = 2500 * time.Millisecond

// testedHealth is ownHealth with evidence of what this node can do. If fresh is set, all evidence
// is from after the call, and includes a command through the log.
func (n *Node) testedHealth(fresh bool) *admin.NodeHealth {
	links := make(map[string]admin.LinkCheck)
	var checking sync.WaitGroup
	checking.Go(func() {
		if fresh {
			links = n.prober.CheckLinks(n.ctx, n.fellowVoters())
		} else {
			links = n.prober.RecentLinks(n.ctx)
		}
	})
	var unreliable error
	unready := n.Health()
	if unready == nil && fresh { // only then, because a hung mount would hold up every poll
		unreliable = cmp.Or(n.identity.CheckDir(), n.testCommand())
	}
	unreliable = cmp.Or(n.recentStall(), unreliable)
	h := n.ownHealth()
	checking.Wait()
	h.LinkChecks, h.Voters = links, n.voterIDs()
	h.Unready = strings.TrimPrefix(oneLine(unready), "cluster: ")
	h.Unreliable = oneLine(unreliable)
	h.Leaving = n.stopping.Load() || n.leaving.Load()
	h.ChangesMembers = n.members.Lock.Held(n.now())
	return h
}

// recentStall returns an error if this node's disk or process has recently stalled. Such a node
// passes a test now and then, and a caller that keeps asking would find that moment.
func (n *Node) recentStall() error {
	const text = "%s for more than %v within the last %v"
	switch {
	case n.storage.Stalled(), n.longWrites.recent(n.now()):
		return fmt.Errorf(text, "its disk has stalled", n.cfg.HeartbeatTimeout, latenciesMeasuredFor)
	case n.longPauses.recent(n.now()):
		return fmt.Errorf(text, "its process was paused or short of CPU", n.cfg.HeartbeatTimeout, latenciesMeasuredFor)
	}
	return nil
}

// observeDelay is called with each scheduling delay that the prober measures.
func (n *Node) observeDelay(late time.Duration) {
	if late > n.cfg.HeartbeatTimeout {
		n.longPauses.add(late, n.now())
	}
}

// fellowVoters returns the other voters, or nil if this node is not one.
func (n *Node) fellowVoters() (others []member.Ref) {
	for _, m := range n.members.Voters() {
		others = append(others, m.Ref)
	}
	i := slices.Index(others, n.identity.Record().Ref)
	if i < 0 {
		return nil
	}
	return slices.Delete(others, i, i+1)
}

// testCommand returns nil once this node has applied a new command. That shows that the cluster
// commits, and that this node is in contact with the leader and has caught up.
func (n *Node) testCommand() error {
	limit := n.peers.Limit(testCommandTimeout)
	ctx, cancel := context.WithTimeout(n.ctx, limit)
	defer cancel()
	_, err := n.readThroughLog(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("a test command was not applied within %v: the node lags, or commits are slow or stuck",
			limit)
	}
	return err
}

// condition returns this node's report on itself. It is called often and must stay cheap.
func (n *Node) condition() admin.Condition {
	c := admin.Condition{
		Build: version.Current(), Latest: cmp.Or(n.hooks.knows, api.LevelLatest), Clock: n.unslewed(),
		Stalled: n.stalled(), HeartbeatTimeout: n.cfg.HeartbeatTimeout,
		Disk: diskProblem(n.storage.Space()), Size: sizeProblem(n.machine.Fullest()),
		Floor:    floorProblem(api.Token(n.machine.KeyspaceRevision()), n.peers.WallClock()),
		Files:    fileProblem("certificate", n.port.Credentials().Failure()),
		Snapshot: oneLine(n.machine.Unrestorable()),
	}
	c.WriteTime = max(n.writeTime(), n.longWrites.median(n.now())) // fast writes can hide repeated stalls
	c.Certificate, _ = n.port.Credentials().Expiring(time.Now())
	c.Descriptors, c.DescriptorsWanted = n.port.Descriptors()
	extras := n.cfg.Wiring
	if extras.Policy != nil {
		hash, err := extras.Policy()
		c.Policy, c.Files = hash, cmp.Or(fileProblem("policy", err), c.Files)
	}
	if extras.NextStart != nil && c.Files == "" {
		c.Files = oneLine(extras.NextStart())
	}
	return c
}

func (n *Node) mirroring() (troubles []admin.MirrorTrouble, problem string) {
	if n.cfg.Wiring.Mirror == nil {
		return nil, ""
	}
	troubles, err := n.cfg.Wiring.Mirror()
	return troubles, oneLine(err)
}

// CheckDataDir returns an error if the data directory has been replaced, emptied or removed. The
// node keeps working until it needs more than its open files, but would restart without its state.
// With Config.Voters an emptied one is no error, because the node would join as a new one.
func (n internalNode) CheckDataDir() error {
	err := n.identity.CheckDir()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return cmp.Or(n.reporter.checkDataDir(), err)
}

// problemSizeMax keeps the errors of a large file from overflowing a health report.
const problemSizeMax = 1000

// oneLine formats an error, which can quote a file, for a Condition. It returns "" for nil.
func oneLine(err error) string {
	if err == nil {
		return ""
	}
	text := strings.ReplaceAll(err.Error(), "\n", "; ")
	if len(text) > problemSizeMax {
		text = text[:problemSizeMax] + "..."
	}
	return strings.ToValidUTF8(text, "?")
}

func fileProblem(kind string, err error) string {
	if err == nil {
		return ""
	}
	return fmt.Sprintf("invalid %s file; the previous version remains in use: %s", kind, oneLine(err))
}

func sizeProblem(percent int, limit string) string {
	if percent < 80 {
		return ""
	}
	return fmt.Sprintf("%d%% of a limit is in use (%s); requests that exceed it are rejected", percent, limit)
}
