package backup

import (
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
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
		// Sessions may have been opened since the backup, usually with the default TTL.
		p.Grace = max(time.Duration(old.LongestLease()), backend.DefaultTTL, o.LongestTTL)
	}
	p.Values, p.Jobs = old.Inherited()
	for range keptPairs(old) {
		p.Keys++
	}
	return p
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
