package cluster

import (
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// A fleet whose replicas leave when they close ends with the last of them. The next cluster knows
// nothing, and only waits for BootstrapWait. So such a fleet refuses what must last longer.
//
// Each node goes by its own Config, since a fleet's replicas differ only during a deployment. What
// another node has accepted then continues here.
//
// # Safety
//
// Invariant: unless Config.Ephemeral is set, every lease and hold that began on these nodes has
// ended when their next cluster first grants.
//
// Assumptions:
//
//   - Every client's command passes checkKept. Enforced by [Node.submit].
//   - A refusal hides no grant that another node has made for the same request. Enforced by
//     [Node.needsLatestState] and [fsm.State.Continues], and for a copy that is still on its way by
//     the clients, which abandon such an acquire.
//   - A cluster that ends with such a hold makes the next one wait. Enforced by
//     [pilotedNode.WindDown].
//   - The next cluster waits as long. Left to the user: "Change the wait" in
//     docs/reference/fleet.md.

const (
	forgetsAdvice = "this fleet loses its state when all its replicas stop: give them a DataDir (--data-dir) " +
		"without LeaveOnClose, or accept the loss with Ephemeral (--ephemeral)"
	// endless is the duration of a hold that does not expire.
	endless = api.KeyTTLMax
)

// canForget reports whether the cluster ends when all nodes with this Config have closed.
func (c *Config) canForget() bool { return c.LeaveOnClose && !c.isAlone() }

// refusesLoss reports whether the node refuses what its cluster might forget.
func (c *Config) refusesLoss() bool { return c.canForget() && !c.Ephemeral }

// keptFor returns the longest lease or hold that such a node accepts. A test that shortens
// BootstrapWait can still use the default TTL.
func (c *Config) keptFor() api.Duration {
	return api.Duration(max(c.BootstrapWait, backend.DefaultTTL))
}

// Forgets implements backend.Forgetter.
func (n internalNode) Forgets() string {
	if !n.cfg.refusesLoss() {
		return ""
	}
	return forgetsAdvice
}

// mayForget reports whether checkKept or closeLostSlot will consult the state about c.
func (n *Node) mayForget(c *api.Command) bool {
	if !n.cfg.canForget() {
		return false
	}
	_, lasts := longestClaim(c, func(string) bool { return false })
	return !n.cfg.Ephemeral && lasts > n.cfg.keptFor() || schedule.LimitsAttempts(c)
}

// checkKept returns a refusal if a valid command begins something that the fleet might not keep.
func (n *Node) checkKept(c *api.Command) (refusal api.Result) {
	if !n.cfg.refusesLoss() {
		return refusal
	}
	limit := n.cfg.keptFor()
	what, lasts := longestClaim(c, func(string) bool { return false })
	if lasts > limit && c.Op == api.OpWrite {
		what, lasts = longestClaim(c, func(key string) bool { return n.machine.KeyOutlasts(key, limit) })
	}
	//fault:fleet-accepts-what-it-forgets true
	if lasts <= limit || n.machine.Continues(c, limit) {
		return refusal
	}
	refusal.Status = api.StatusLevel
	switch {
	case c.Op == api.OpDetach:
		refusal.SetAdvice(what + " would not be kept: " + forgetsAdvice)
	case lasts == endless:
		refusal.SetAdvice(fmt.Sprintf("%s that does not expire would not be kept: %s", what, forgetsAdvice))
	default:
		refusal.SetAdvice(fmt.Sprintf("%s of %v is longer than the %v for which a new cluster waits "+
			"(BootstrapWait, --bootstrap-wait), and %s", what, time.Duration(lasts), time.Duration(limit), forgetsAdvice))
	}
	return refusal
}

// longestClaim returns what in a command lasts the longest without a renewal, and for how long. It
// skips the keys for which isLong is true.
func longestClaim(c *api.Command, isLong func(key string) bool) (what string, lasts api.Duration) {
	switch {
	case c.Op == api.OpOpen:
		return "a TTL", c.TTL
	case c.Op == api.OpDetach: // however short: its worker would find it ended, and drop the job
		return "a detached lock", endless
	case c.Op == api.OpWrite:
		return "a key", longestKey(c.Writes, isLong)
	case c.Op == api.OpKeyspace:
		return etcdClaim(c.Body)
	case c.Manual != nil && c.Manual.TTL == api.KeepTTL && c.Manual.Replaces != 0:
	case c.Manual != nil && c.Manual.TTL <= 0:
		return "a manual hold", endless
	case c.Manual != nil:
		return "a manual hold", c.Manual.TTL
	case c.Behalf == api.BehalfNobody && c.MaxHold > 0: // it is no less than MinHold
		return "a sessionless hold", c.MaxHold
	case c.Op == api.OpAcquire:
		return "a min hold", c.MinHold
	}
	return "", 0
}

// longestKey returns the longest TTL that writes leave behind. A script can create a key, and then
// give it a TTL.
func longestKey(writes []api.Write, isLong func(key string) bool) (longest api.Duration) {
	settled := make(map[string]bool)
	for _, w := range slices.Backward(writes) {
		if !w.Kind.HasKey() || w.Kind == api.WriteNothing || w.TTL == api.KeepTTL || settled[w.Name] {
			continue
		}
		settled[w.Name] = true
		switch {
		case w.Kind == api.WriteDelete, isLong(w.Name):
		case w.TTL == 0:
			return endless
		default:
			longest = max(longest, w.TTL)
		}
	}
	return longest
}

// etcdClaim is longestClaim for an etcd request.
func etcdClaim(body string) (what string, lasts api.Duration) {
	r, _ := fsm.DecodeKeyspaceRequest(body) // the state machine rejects a malformed one
	if r.Kind == keyspace.Grant {
		return "a lease", api.Duration(min(r.TTL, int64(endless/api.Second))) * api.Second
	}
	lacksLease := func(op keyspace.Op) bool { return op.Kind == keyspace.Put && op.Lease == 0 && !op.KeepLease }
	if slices.ContainsFunc(r.Txn.Then, lacksLease) || slices.ContainsFunc(r.Txn.Else, lacksLease) {
		return "a key", endless
	}
	return "", 0
}

// closeLostSlot is schedule.CloseLost for an admitted command. It returns the respond to use.
// Config.Ephemeral does not turn it off, because the job has asked for its limit.
func (n *Node) closeLostSlot(c *api.Command, respond pending.Func) pending.Func {
	if !n.cfg.canForget() || !schedule.LimitsAttempts(c) {
		return respond
	}
	explain := schedule.CloseLost(c, historyStart(n.machine.View(), c.Clock))
	if explain == nil {
		return respond
	}
	return func(k api.Key, r api.Result, err error) { respond(k, explain(r), err) }
}

// historyStart returns when a cluster began, or was restored. Its first token floor records that,
// unless the clocks were wrong then. Machine time gives a later estimate, as it stops in an outage.
func historyStart(v *fsm.View, now api.WallTime) api.WallTime {
	if gaps := v.Gaps(); len(gaps) > 0 && gaps[0].To <= fsm.FloorAt(now) {
		return fsm.TimeOfFloor(gaps[0].To)
	}
	return now - api.WallTime(v.Now())
}
