package backup

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/lasting"
)

// longestTTLMax is the longest TTL of a session.
const longestTTLMax = time.Duration(api.TTLMax)

// CheckOptions returns an error that wraps ErrInvalid if no restore accepts o.
func CheckOptions(o admin.Restore) error {
	switch {
	case o.MinToken > api.FloorLimit:
		return fmt.Errorf("%w: the minimum token must be at most %v", backend.ErrInvalid, api.FloorLimit)
	case o.LongestTTL < 0 || o.LongestTTL > longestTTLMax:
		return fmt.Errorf("%w: the longest client TTL must be at most %v", backend.ErrInvalid, longestTTLMax)
	}
	return nil
}

// Cover returns the options for restoring a backup from this origin. A restore ends a new fleet's
// first wait, so its own wait must cover the leases for which the lost fleet relied on that.
func (from Origin) Cover(o admin.Restore) admin.Restore {
	//fault:restore-forgets-the-fleets-wait false
	if !o.ClientsStopped {
		wait := time.Duration(min(from.BootstrapWaitMS, longestTTLMax.Milliseconds())) * time.Millisecond
		o.LongestTTL = max(o.LongestTTL, wait)
	}
	return o
}

// A Plan says what a restore does. It depends only on the backup and the options, so it can be
// shown without a cluster.
type Plan struct {
	Grace  time.Duration // nothing is granted for this long
	Values int           // stored values
	Jobs   int
	Keys   int           // etcd keys without a lease
	Holds  []fsm.Carried // these names stay held
}

// PlanOf returns the plan for restoring a state. Without a backup, that is an empty state.
func PlanOf(old *fsm.State, o admin.Restore) Plan {
	p := Plan{Grace: o.LongestTTL, Holds: old.Carried()}
	if !o.ClientsStopped {
		// Sessions may have been opened since the backup, usually with the default TTL (W1).
		//fault:restore-ignores-ttls skip
		p.Grace = max(time.Duration(old.LongestLease()), backend.DefaultTTL, o.LongestTTL)
	}
	p.Values, p.Jobs = old.Inherited()
	for range keptPairs(old) {
		p.Keys++
	}
	return p
}

// Claims yields what the new cluster must keep, each with a description for an operator.
func (p *Plan) Claims(yield func(what string, c lasting.Claim) bool) {
	for _, h := range p.Holds {
		claim := lasting.Claim{Kind: lasting.SessionlessHold, Lasts: cmp.Or(h.Lasts, lasting.Endless)}
		if api.ParseDetached(h.Holder.Owner).KeyHash != "" {
			claim = lasting.Of(&api.Command{Op: api.OpDetach}, nil)
		}
		if !yield("the hold of "+usertext.Quote(h.Name), claim) {
			return
		}
	}
	if p.Values > 0 && !yield("the backup's values", lasting.Claim{Kind: lasting.Value, Lasts: lasting.Endless}) {
		return
	}
	if p.Keys > 0 {
		yield("the backup's etcd keys", lasting.Claim{Kind: lasting.EtcdKey, Lasts: lasting.Endless})
	}
}

// WithoutExpiry returns the holds that stay until they are released.
func (p *Plan) WithoutExpiry() (all []fsm.Carried) {
	for _, h := range p.Holds {
		if h.Lasts == 0 {
			all = append(all, h)
		}
	}
	return all
}

// withoutExpiryListed bounds admin.Restored.WithoutExpiry.
const withoutExpiryListed = 100

// Recovery returns the commands that restore a cluster's state, without their Floor. They are
// deterministic, so retrying an interrupted restore resumes it, with or without Force.
func Recovery(cluster string, old *fsm.State, o admin.Restore) (commands []api.Command, done admin.Restored) {
	var past api.Past
	if !o.NoBackup {
		past = old.Past(cluster)
	}
	plan := PlanOf(old, o)
	done = admin.Restored{Quiet: plan.Grace, Keys: plan.Keys, Holds: len(plan.Holds)}
	endless := plan.WithoutExpiry()
	for _, h := range endless[:min(len(endless), withoutExpiryListed)] {
		done.WithoutExpiry = append(done.WithoutExpiry, h.Name)
	}
	requests := append(Keys(old), old.Inheritance()...)
	content := sha256.New()
	fmt.Fprintln(content, past, old.LastToken(), o.MinToken, done.Quiet)
	for _, body := range append(requests, "") {
		fmt.Fprintln(content, len(body), body)
		commands = append(commands, api.Command{
			Op: api.OpRecover, Force: o.Force, Past: &past, Body: body, MaxHold: api.Forever,
		})
	}
	commands[len(requests)].MaxHold = api.Duration(done.Quiet)
	id := binary.BigEndian.Uint64(content.Sum(nil)) | 1
	for i := range commands {
		commands[i].Nonce = api.Nonce{Hi: id, Lo: uint64(i)}
	}
	return commands, done
}
