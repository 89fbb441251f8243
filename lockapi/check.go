package lockapi

import (
	"fmt"
	"math"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// validate checks the request before anything is sent. (The machine checks it, too.)
func (q *request) validate() error {
	if q.wants == nil {
		if err := checkWant(&q.want); err != nil {
			return err
		}
	} else if err := checkWants(q.wants); err != nil {
		return err
	}
	switch {
	case !fsm.ValidText(q.owner, fsm.OwnerSizeMax):
		return fmt.Errorf("%w (%s)", ErrInvalid, fsm.LimitOwner)
	case strings.HasPrefix(q.owner, backend.OwnerPrefix):
		return fmt.Errorf("%w: an owner must not begin with %q", ErrInvalid, backend.OwnerPrefix)
	case q.need < 0 || q.need > len(q.wants):
		return fmt.Errorf("%w: %d of %d names", ErrInvalid, q.need, len(q.wants))
	case q.waiters < 0 || int64(q.waiters) > math.MaxUint32:
		return fmt.Errorf("%w: at most %d waiters", ErrInvalid, q.waiters)
	case q.maxHold != 0:
		if err := checkMaxHold(q.maxHold, q.client.ttlMin()); err != nil {
			return err
		}
	}
	if here := &q.client.capabilities; q.need != 0 && !here.Choice {
		return fmt.Errorf("%w: the backend %q cannot acquire only some of several names", ErrUnsupported, here.Backend)
	}
	return q.checkMinHold()
}

func (q *request) checkMinHold() error {
	if q.minHold == 0 {
		return nil
	}
	switch here := &q.client.capabilities; {
	case q.minHold < 0 || fsm.Duration(q.minHold) > fsm.MaxHoldMax || q.maxHold != 0 && q.minHold > q.maxHold:
		return fmt.Errorf("%w (%s)", ErrInvalid, fsm.LimitMinHold)
	case !here.MinHold:
		return fmt.Errorf("%w: the backend %q cannot keep a lock for a minimal time", ErrUnsupported, here.Backend)
	}
	return nil
}

func checkWants(wants []fsm.LockSpec) error {
	switch n := len(wants); {
	case n == 0:
		return fmt.Errorf("%w: no names (%s)", ErrInvalid, fsm.LimitSpecs)
	case n > fsm.SpecsMax:
		return fmt.Errorf("%w: %d names (%s)", ErrInvalid, n, fsm.LimitSpecs)
	}
	for i := range wants {
		if err := checkWant(&wants[i]); err != nil {
			return fmt.Errorf("%w: name %d of %d", err, i+1, len(wants))
		}
		for k := range i {
			if wants[k].Name == wants[i].Name {
				return fmt.Errorf("%w: names %d and %d are both %q (%s)", ErrInvalid, k+1, i+1, wants[i].Name, fsm.LimitSpecs)
			}
		}
	}
	return nil
}

func checkWant(w *fsm.LockSpec) error {
	if err := checkName(w.Name); err != nil {
		return err
	}
	if w.Kind == fsm.KindSemaphore {
		return checkPermits(int64(w.Permits), int64(w.Limit))
	}
	return nil
}

func checkName(name string) error {
	var why string
	switch {
	case fsm.ValidName(name):
		return nil
	case name == "":
		why = "the name is empty"
	case len(name) > fsm.NameSizeMax:
		why = fmt.Sprintf("the name has %d bytes", len(name))
	case !utf8.ValidString(name):
		why = fmt.Sprintf("the name %q is not UTF-8", name)
	default:
		why = fmt.Sprintf("the name %q has a NUL byte", name)
	}
	return fmt.Errorf("%w: %s (%s)", ErrInvalid, why, fsm.LimitName)
}

// checkPermits checks the number of permits and the limit.
func checkPermits(n, limit int64) error {
	switch {
	case limit < 1 || limit > backend.PermitsMax:
		return fmt.Errorf("%w: a semaphore's limit must be 1 to %d, not %d", ErrInvalid, backend.PermitsMax, limit)
	case n < 1:
		return fmt.Errorf("%w: %d permits: must be at least 1", ErrInvalid, n)
	case n > limit:
		return fmt.Errorf("%w: %d permits are more than the limit of %d", ErrInvalid, n, limit)
	}
	return nil
}

// checkMaxHold checks a MaxHold for a session with this TTL.
func checkMaxHold(d, ttl time.Duration) error {
	switch margin := marginOf(ttl); {
	case d < 0 || fsm.Duration(d) > fsm.MaxHoldMax:
		return fmt.Errorf("%w (%s)", ErrInvalid, fsm.LimitMaxHold)
	case d <= margin:
		return fmt.Errorf("%w: a max hold must be longer than %v, the margin by which a holder stops early; it is %v", ErrInvalid, margin, d)
	}
	return nil
}

// ttlMin is a lower bound of the TTL of the next acquire's session: a resumed one has that
// of the earlier process.
func (c *Client) ttlMin() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current != nil {
		return 0
	}
	return c.options.TTL
}
