package lease

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

const s = time.Second

func credit(l *Lease, sent, at time.Duration) {
	l.Credit(sent, &api.Result{Status: api.StatusOK, At: api.Instant(at)})
}

func newLease(ttl time.Duration) *Lease {
	l := New(ttl, Margin(ttl))
	return &l
}

// A history is a client's clock and machine time. Unless it is wrong, the client's clock counts at
// least 9/10 of real time. Machine time can stop.
type history struct {
	*rapid.T
	lease          *Lease
	local, machine time.Duration
	wrong          bool // the client's clock can stop too
}

func (h *history) pass(most time.Duration) {
	d := time.Duration(rapid.Int64Range(0, int64(most)).Draw(h.T, "time"))
	if rapid.IntRange(0, 3).Draw(h.T, "leader") > 0 {
		h.machine += d
	}
	if !h.wrong {
		h.local += d - d/10
	}
}

// command is slow in either direction. It returns the machine time at which it was applied.
func (h *history) command(delay time.Duration) time.Duration {
	sent := h.local
	h.pass(delay)
	at := h.machine
	h.pass(delay)
	credit(h.lease, sent, at)
	return at
}

// localAt returns the earliest local time at which a clock that now shows from can show due.
func (h *history) localAt(from, due time.Duration) time.Duration {
	left := max(due-from, 0)
	return h.local + left - left/10
}

// newHistory begins with commands during which the client's clock can be arbitrarily slow.
func newHistory(t *rapid.T, ttl time.Duration) *history {
	h := &history{T: t, lease: newLease(ttl), local: time.Hour}
	for range rapid.IntRange(0, 20).Draw(t, "earlier commands") {
		h.wrong = rapid.Bool().Draw(t, "wrong")
		h.command(ttl / 2)
	}
	h.wrong = false
	h.local++
	return h
}

// Whatever the client's clock did before a command was sent, and although it has been as slow as
// is tolerated since, no deadline comes after the service's.
//
//fault:old-sample-counts
//fault:no-margin
//fault:max-hold-ignored
func TestDeadlinesComeFirst(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ttl := time.Duration(rapid.IntRange(500, 3_600_000).Draw(t, "ttl ms")) * time.Millisecond
		h := newHistory(t, ttl)
		granted := h.command(ttl / 2)
		until := granted + time.Duration(rapid.Int64Range(0, int64(20*ttl)).Draw(t, "max hold"))
		var hold time.Duration
		for renewed := granted; h.machine < until && rapid.IntRange(0, 30).Draw(t, "renews") > 0; {
			hold = h.lease.HoldDeadline(api.Instant(until), hold)
			for what, d := range map[string]struct{ own, service time.Duration }{
				"session":  {h.lease.Deadline(), renewed + ttl},
				"max hold": {hold, until},
			} {
				if latest := h.localAt(h.machine, d.service); d.own > latest {
					t.Fatalf("the lease on the %s ends at %v, the service's at %v", what, d.own, latest)
				}
			}
			h.pass(ttl / 3)
			renewed = h.command(ttl / 3)
		}
	})
}

// A grant comes at any time after the last sample. It ends in time, and unless the sample is stale,
// its margin is at most that of twice the hold.
//
//fault:hold-ignores-drift
func TestMaxHoldAfterAWait(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		h := newHistory(t, time.Hour)
		h.command(0)
		wait := time.Duration(rapid.IntRange(0, 600).Draw(t, "wait")) * s / 10
		hold := time.Duration(rapid.IntRange(3, 600).Draw(t, "max hold")) * s / 10
		until := h.machine + wait + hold
		deadline := h.lease.HoldDeadline(api.Instant(until), 0)
		require.LessOrEqual(t, deadline, h.localAt(h.machine, until))
		if now := h.local + wait; !h.lease.IsStale(api.Instant(until), now) {
			require.GreaterOrEqual(t, deadline-now, hold-Margin(2*hold))
		}
	})
}

// Neither a slow command nor a late response moves a deadline backward.
//
//fault:deadline-moves-back
func TestDeadlinesDoNotMoveBack(t *testing.T) {
	l := newLease(10 * s)
	credit(l, 100*s, 5*s)
	hold := l.HoldDeadline(api.Instant(11*s), 0)
	credit(l, 101*s, 8*s)
	credit(l, 96*s, s)
	hold = l.HoldDeadline(api.Instant(11*s), hold)
	if hold != 105400*time.Millisecond || l.Deadline() != 110*s {
		t.Errorf("the max hold ends at %v, the session at %v", hold, l.Deadline())
	}
}

func TestMargin(t *testing.T) {
	for span, want := range map[time.Duration]time.Duration{s / 2: s / 5, 2 * s: s / 5, 10 * s: s} {
		if got := Margin(span); got != want {
			t.Errorf("margin of %v: %v, not %v", span, got, want)
		}
	}
}
