package schedule

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// Evaluate returns a client's tick as the log records it: with its schedule in canonical form, and
// with its slot or the reason why it has none. A backend with jobs passes it to backend.Admit.
//
// It leaves even an invalid schedule for the state machine to reject and record. The command might
// also be a retry of one that another node, which knows the zone, has had granted.
func Evaluate(t api.Tick) api.Tick {
	givenZone, misplaced := t.TZ, checkQuestionMarks(t.Expression)
	t.Schedule = canonical(t.Schedule)
	if t.TZ != canonicalZone(givenZone) {
		t.Offset = api.Offset{} // it belongs to the zone that the expression's prefix has replaced
	}
	t.Rules = findZone(t.TZ).rules
	slot, err := findSlot(t)
	if misplaced != nil {
		slot, err = api.Slot{}, misplaced
	}
	t.Slot, t.Invalid, t.Cause = slot, 0, ""
	switch {
	case errors.Is(err, ErrZone):
		t.Invalid, t.Cause = api.TickBadTZ, err.Error()
	case err != nil:
		t.Invalid, t.Cause = api.TickBadExpression, err.Error()
	}
	t.Cause = strings.ToValidUTF8(t.Cause[:min(len(t.Cause), api.CauseSizeMax)], "")
	return t
}

// Check returns the reason why a tick would have no slot now, on this host. The error says what is
// wrong with the expression, or matches ErrZone.
func Check(given api.Schedule) error {
	_, err := findSlot(api.Tick{Schedule: canonical(given), At: wall(time.Now())})
	return cmp.Or(checkQuestionMarks(given.Expression), err)
}

// findSlot returns the slot of a tick whose schedule is canonical.
func findSlot(t api.Tick) (api.Slot, error) {
	s, err := parse(t.Schedule, t.At, t.Offset)
	if err != nil {
		return api.Slot{}, err
	}
	return s.slotOf(timeOf(t.At))
}
