package cluster

import (
	"fmt"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job/schedule"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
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
//   - So does a backup. Enforced by [Node.receiveBackup]. A recovery brings nothing new.
//   - A refusal hides no grant that another node has made for the same request. Enforced by
//     [Node.needsLatestState] and [fsm.State.Continues], and for a copy that is still on its way by
//     the clients, which abandon such an acquire.
//   - A cluster that ends with such a hold makes the next one wait. Enforced by
//     [pilotedNode.WindDown].
//   - The next cluster waits as long. Left to the user: "Change the wait" in
//     docs/reference/fleet.md.

const forgetsAdvice = "this fleet loses its state when all its replicas stop: give them a DataDir (--data-dir) " +
	"without LeaveOnClose, or accept the loss with Ephemeral (--ephemeral)"

// canForget reports whether the cluster ends when all nodes with this Config have closed.
func (c *Config) canForget() bool { return c.LeaveOnClose }

// refusesLoss reports whether the node refuses what its cluster might forget.
func (c *Config) refusesLoss() bool { return c.canForget() && !c.Ephemeral }

// place describes what such a node accepts of a kind. A test that shortens BootstrapWait can still
// use the default TTL.
func (c *Config) place(of lasting.Kind) lasting.Place {
	// A node that is alone skips the wait. Only its sessions end with its process.
	if c.isAlone() && of != lasting.TTL {
		return lasting.Place{Keeps: api.Duration(backend.DefaultTTL), Bound: "that a restart takes", Advice: forgetsAdvice}
	}
	return lasting.Place{
		Keeps: api.Duration(max(c.BootstrapWait, backend.DefaultTTL)), Advice: forgetsAdvice,
		Bound: "for which a new cluster waits (BootstrapWait, --bootstrap-wait)",
	}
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
	claim := lasting.Of(c, nil)
	return !n.cfg.Ephemeral && claim.Lasts > n.cfg.place(claim.Kind).Keeps || schedule.LimitsAttempts(c)
}

// checkKept returns a refusal if a valid command begins something that the fleet might not keep.
func (n *Node) checkKept(c *api.Command) (refusal api.Result) {
	if !n.cfg.refusesLoss() {
		return refusal
	}
	claim := lasting.Of(c, nil)
	place := n.cfg.place(claim.Kind)
	if claim.Lasts > place.Keeps && c.Op == api.OpWrite {
		claim = lasting.Of(c, func(key string) bool { return n.machine.KeyOutlasts(key, place.Keeps) })
	}
	why := place.Refusal(claim)
	//fault:fleet-accepts-what-it-forgets false
	if why != "" && !n.machine.Continues(c, place.Keeps) {
		refusal.Status = api.StatusLevel
		refusal.SetAdvice(why)
	}
	return refusal
}

// checkBackupKept returns ErrRefused if a restore would bring something that the fleet might not
// keep.
func (n *Node) checkBackupKept(old *fsm.State, o admin.Restore) error {
	//fault:restore-fills-a-forgetful-fleet true
	if !n.cfg.refusesLoss() || o.Ephemeral {
		return nil
	}
	plan := backup.PlanOf(old, o)
	for what, claim := range plan.Claims {
		if why := n.cfg.place(claim.Kind).Refusal(claim); why != "" {
			return fmt.Errorf("%w: nothing was restored, because of %s: %s. "+
				"To accept it for this backup alone, pass --ephemeral to the restore", backend.ErrRefused, what, why)
		}
	}
	return nil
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
