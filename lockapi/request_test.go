package lockapi_test

import (
	"math"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

func TestOptionIsHonoredOrRefused(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		c, _ := w.Client(lockapi.Options{})
		other, _ := w.Client(lockapi.Options{})
		a, b := lockapi.Exclusive("a"), lockapi.Exclusive("b")
		weighted := lockapi.LockSpec{Name: "a", Mode: lockapi.ModeShared, Permits: 2}
		foreign := lockapi.StartOptions{Locks: other.All(lockapi.Exclusive("j"))}
		for want, err := range map[string]error{
			"1 to 4294967295, not -1":    c.All(lockapi.Permits("a", 1, -1)).Validate(),
			"more than the limit of 3":   c.All(lockapi.Permits("a", math.MaxInt, 3)).Validate(),
			"need ModePermits":           c.All(weighted).Validate(),
			"max hold: 0..8760h":         c.All(a).WithMaxHold(math.MaxInt64).Validate(),
			"min hold: 0..8760h":         c.All(a).WithMinHold(math.MaxInt64).Validate(),
			"the job's client":           errorOf(c.Job("j", job.Spec{}).Start(w.Ctx, foreign)),
			"name one with Client.Store": w.Take(c.All(a, b).Acquire).Store(w.Ctx, "v"),
		} {
			assert.ErrorIs(t, err, lockapi.ErrInvalid, want)
			assert.ErrorContains(t, err, want)
		}
	})
}
