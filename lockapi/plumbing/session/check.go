package session

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// Validate checks a request before it is sent. The state machine checks it again.
func (c *Client) Validate(q *Request) error {
	if q.Invalid != nil {
		return q.Invalid
	}
	if q.Specs == nil {
		if err := checkSpec(q.Spec); err != nil {
			return err
		}
	} else if err := checkSpecs(q.Specs); err != nil {
		return err
	}
	switch {
	case !api.ValidText(q.Owner, api.OwnerSizeMax):
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitOwner)
	case strings.HasPrefix(q.Owner, admin.OwnerPrefix):
		return fmt.Errorf("%w: an owner must not begin with %q", backend.ErrInvalid, admin.OwnerPrefix)
	case q.Owner != "" && (q.Who != "" || q.Why != ""):
		return fmt.Errorf("%w: a lock has either a reentrant owner or a note, not both", backend.ErrInvalid)
	case max(len(q.Who), len(q.Why)) > NoteSizeMax:
		return fmt.Errorf("%w: a note's who and why have at most %d bytes each", backend.ErrInvalid, NoteSizeMax)
	case len(q.HoldKey) > api.HoldKeySizeMax:
		return fmt.Errorf("%w: a hold key has at most %d bytes", backend.ErrInvalid, api.HoldKeySizeMax)
	case q.Need < 0 || q.Need > len(q.Specs):
		return fmt.Errorf("%w: the number of locks needed must be 1 to %d", backend.ErrInvalid, len(q.Specs))
	case q.MaxWaiters < 0 || int64(q.MaxWaiters) > waitersMax:
		return fmt.Errorf("%w: max waiters must be 0 to %d, not %d", backend.ErrInvalid, waitersMax, q.MaxWaiters)
	case q.Wait != nil && *q.Wait < 0:
		return fmt.Errorf("%w: the wait must be 0 to try, or positive, not %v", backend.ErrInvalid, *q.Wait)
	case q.MaxHold != 0:
		if err := checkMaxHold(q.MaxHold); err != nil {
			return err
		}
	}
	if q.Job != nil {
		if err := c.checkJob(q.Job); err != nil {
			return err
		}
	}
	if q.Need != 0 && !c.capabilities.Choice {
		return c.unsupported("acquiring only some of several locks")
	}
	return c.checkMinHold(q)
}

// NoteSizeMax limits each part of a note, in bytes. Listings show only its start, but a whole
// commit message fits.
const NoteSizeMax = 64 << 10

// waitersMax is the highest limit on waiters that a command can carry.
const waitersMax int64 = math.MaxUint32

func (c *Client) checkMinHold(q *Request) error {
	if q.MinHold == 0 {
		return nil
	}
	switch {
	case q.MinHold < 0 || api.Duration(q.MinHold) > api.MaxHoldMax || q.MaxHold != 0 && q.MinHold > q.MaxHold:
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitMinHold)
	case !c.capabilities.MinHold:
		return c.unsupported("a min hold")
	}
	return nil
}

func checkSpecs(specs []api.LockSpec) error {
	switch n := len(specs); {
	case n == 0:
		return fmt.Errorf("%w: no names (%s)", backend.ErrInvalid, api.LimitSpecs)
	case n > api.SpecsMax:
		return fmt.Errorf("%w: %d names (%s)", backend.ErrInvalid, n, api.LimitSpecs)
	}
	for i := range specs {
		if err := checkSpec(specs[i]); err != nil {
			return fmt.Errorf("%w: name %d of %d", err, i+1, len(specs))
		}
		for k := range i {
			if specs[k].Name == specs[i].Name {
				return fmt.Errorf("%w: names %d and %d are both %q (%s)",
					backend.ErrInvalid, k+1, i+1, specs[i].Name, api.LimitSpecs)
			}
		}
	}
	return nil
}

func checkSpec(w api.LockSpec) error {
	if err := CheckName(w.Name); err != nil {
		return err
	}
	if w.Kind == api.KindSemaphore {
		return CheckPermits(int64(w.Permits), int64(w.Limit))
	}
	if w.Mode == 0 {
		return fmt.Errorf("%w: lock %q has no valid mode", backend.ErrInvalid, w.Name)
	}
	return nil
}

// CheckName validates a lock name.
func CheckName(name string) error {
	var why string
	switch {
	case api.ValidName(name):
		return nil
	case name == "":
		why = "the name is empty"
	case len(name) > api.NameSizeMax:
		why = fmt.Sprintf("the name has %d bytes", len(name))
	case !utf8.ValidString(name):
		why = fmt.Sprintf("the name %q is not UTF-8", name)
	default:
		why = fmt.Sprintf("the name %q has a NUL byte", name)
	}
	return fmt.Errorf("%w: %s (%s)", backend.ErrInvalid, why, api.LimitName)
}

// CheckPermits validates a number of permits and a semaphore's limit.
func CheckPermits(n, limit int64) error {
	switch {
	case limit < 1 || limit > backend.PermitsMax:
		return fmt.Errorf("%w: a semaphore's limit must be 1 to %d, not %d", backend.ErrInvalid, backend.PermitsMax, limit)
	case n < 1:
		return fmt.Errorf("%w: %d permits: must be at least 1", backend.ErrInvalid, n)
	case n > limit:
		return fmt.Errorf("%w: %d permits are more than the limit of %d", backend.ErrInvalid, n, limit)
	}
	return nil
}

// checkMaxHold validates a MaxHold.
func checkMaxHold(d time.Duration) error {
	switch {
	case d < 0 || api.Duration(d) > api.MaxHoldMax:
		return fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitMaxHold)
	case d <= lease.MarginMin:
		return fmt.Errorf("%w: a max hold must be longer than %v, the client's safety margin for its end; it is %v",
			backend.ErrInvalid, lease.MarginMin, d)
	}
	return nil
}
