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

// A forgetful is the durability of a fleet whose replicas leave when they close. Its cluster ends
// with the last of them. The next cluster knows nothing, and only waits for BootstrapWait. So such
// a fleet refuses what must last longer.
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
//   - Every client's command passes checkCommand. Enforced by [Node.submit].
//   - So does a backup. Enforced by [Node.receiveBackup]. A recovery brings nothing new.
//   - A refusal hides no grant that another node has made for the same request. Enforced by
//     [Node.needsLatestState] and [fsm.State.Continues], and for a copy that is still on its way by
//     the clients, which abandon such an acquire.
//   - A cluster that ends with such a hold makes the next one wait. Enforced by
//     [pilotedNode.WindDown].
//   - A node that is alone, and so skips the wait, finds its log after a crash, unless no other
//     process could reach it. Enforced by [Config.chooseDir].
//   - The next cluster waits as long. Left to the user: "Allow longer TTLs and holds" in
//     docs/reference/fleet.md.
type forgetful struct {
	node     *Node
	settings lasting.Fleet
}

func (c *Config) fleetSettings() lasting.Fleet {
	return lasting.Fleet{
		Leaves: c.LeaveOnClose, Ephemeral: c.Ephemeral, Alone: c.Voters > 0 && c.BootstrapAlone,
		BootstrapWait: c.BootstrapWait,
	}
}

func (f forgetful) forgets() string { return f.settings.Forgets() }

func (f forgetful) needsState(c *api.Command) bool {
	claim := lasting.Of(c, nil)
	return claim.Lasts > f.settings.Place(claim.Kind).Keeps || schedule.LimitsAttempts(c)
}

func (f forgetful) checkCommand(c *api.Command) (refusal api.Result) {
	machine, claim := f.node.machine, lasting.Of(c, nil)
	place := f.settings.Place(claim.Kind)
	if claim.Lasts > place.Keeps && c.Op == api.OpWrite {
		claim = lasting.Of(c, func(key string) bool { return machine.KeyOutlasts(key, place.Keeps) })
	}
	why := place.Refusal(claim)
	//fault:fleet-accepts-what-it-forgets false
	if why != "" && !machine.Continues(c, place.Keeps) {
		refusal.Status = api.StatusLevel
		refusal.SetAdvice(why)
	}
	return refusal
}

func (f forgetful) checkBackup(old *fsm.State, o admin.Restore) error {
	//fault:restore-fills-a-forgetful-fleet true
	if o.Ephemeral {
		return nil
	}
	plan := backup.PlanOf(old, o)
	for what, claim := range plan.Claims {
		if why := f.settings.Refusal(claim); why != "" {
			return fmt.Errorf("%w: nothing was restored, because of %s: %s. "+
				"To accept it for this backup alone, pass --ephemeral to the restore", backend.ErrRefused, what, why)
		}
	}
	return nil
}

// closeLostSlot applies even with Config.Ephemeral, because the job has asked for its limit.
func (f forgetful) closeLostSlot(c *api.Command, respond pending.Func) pending.Func {
	if !schedule.LimitsAttempts(c) {
		return respond
	}
	explain := schedule.CloseLost(c, historyStart(f.node.machine.View(), c.Clock))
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
