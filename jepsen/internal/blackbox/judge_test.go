package blackbox

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
)

const ms = time.Millisecond

// held returns a hold that works from one time until another, in milliseconds.
func held(client int, token uint64, from, until time.Duration, change ...func(*hold)) *hold {
	h := &hold{
		Hold:     history.Hold{Client: client, Token: token, From: int64(from * ms), To: int64((until - 10) * ms)},
		hasToken: token > 0, called: (from - 1) * ms, wrote: until * ms, ended: until * ms, ending: finished,
	}
	for _, c := range change {
		c(h)
	}
	return h
}

// lostAt makes the hold's next check fail at a time.
func lostAt(at time.Duration) func(*hold) { return func(h *hold) { h.ended, h.ending = at*ms, denied } }

// pausedUntil delays the hold's last write, and the failed check that follows it.
func pausedUntil(at time.Duration) func(*hold) {
	return func(h *hold) { h.paused, h.wrote, h.ended, h.ending = true, at*ms, (at+1)*ms, denied }
}

// endsBy changes how the hold ends.
func endsBy(how ending) func(*hold) { return func(h *hold) { h.ending = how } }

func TestJudge(t *testing.T) {
	const without = "lock lost without a cause"
	unsure := endsBy(failed)
	unconfirmed := func(h *hold) { h.To, h.wrote = 0, 0 }
	for _, c := range []struct {
		name           string
		holds          []*hold
		lost           int  // updates
		fault, stalled bool // the fault touched the service
		doubt          string
		verdict        verdict.Verdict
		reason, notice string
		fenced         bool
	}{
		{name: "in turn", holds: []*hold{held(1, 1, 10, 50), held(2, 2, 51, 90)},
			verdict: verdict.Pass, notice: "no loss", fenced: true},
		{name: "no tokens", holds: []*hold{held(1, 0, 10, 50), held(2, 0, 51, 90)},
			verdict: verdict.Pass, notice: "no loss"},
		{name: "overlap, even without a lost update", holds: []*hold{held(1, 1, 10, 900), held(2, 2, 100, 200)},
			fault: true, verdict: verdict.Violated, reason: TwoHolders, notice: "1 never", fenced: true},
		{name: "a late response claims nothing",
			holds:   []*hold{held(1, 2, 10, 900), held(2, 1, 100, 110, unconfirmed, lostAt(110))},
			verdict: verdict.Pass, notice: "no loss", fenced: true},
		{name: "a repeated token", holds: []*hold{held(1, 5, 10, 50), held(2, 5, 60, 90)},
			verdict: verdict.Violated, reason: "token out of order", notice: "no loss"},
		{name: "a paused holder that notices", holds: []*hold{held(1, 1, 10, 50, pausedUntil(1300)), held(2, 2, 1100, 1500)},
			lost: 7, verdict: verdict.Pass, reason: LateWrite, notice: "1 late (by up to 0.20 s)",
			fenced: true},
		{name: "a late write that overwrote nothing",
			holds:   []*hold{held(1, 0, 10, 50, pausedUntil(1101)), held(2, 0, 1100, 1500)},
			verdict: verdict.Pass, notice: "1 late (by up to 0.00 s)"},
		{name: "an early loss", holds: []*hold{held(1, 0, 10, 50, lostAt(55)), held(2, 0, 60, 90)},
			verdict: verdict.Violated, reason: without, notice: "1 in time"},
		{name: "an early successor", holds: []*hold{held(1, 0, 10, 50, lostAt(70), unsure), held(2, 0, 60, 90)},
			verdict: verdict.Violated, reason: without, notice: "1 late (by up to 0.01 s)"},
		{name: "an early loss under a fault", holds: []*hold{held(1, 0, 10, 50, lostAt(55)), held(2, 0, 60, 90)},
			fault: true, verdict: verdict.Pass, notice: "1 in time"},
		{name: "an error is no proof of a loss", holds: []*hold{held(1, 0, 10, 50, lostAt(55), unsure), held(2, 0, 60, 90)},
			verdict: verdict.Pass, notice: "1 in time"},
		{name: "a lock without renewal expires", holds: []*hold{held(1, 0, 10, 900, lostAt(910)), held(2, 0, 1010, 1100)},
			verdict: verdict.Pass, notice: "1 in time"},
		{name: "a kill frees the lock", holds: []*hold{held(1, 0, 10, 50, endsBy(killed)), held(2, 0, 51, 90)},
			verdict: verdict.Pass, notice: "no loss"},
		{name: "a kill excuses no earlier successor",
			holds:   []*hold{held(1, 0, 10, 50, endsBy(killed)), held(2, 0, 45, 90)},
			verdict: verdict.Violated, reason: without, notice: "1 never"},
		{name: "an exit that was noticed late",
			holds:   []*hold{held(1, 0, 10, 50, lostAt(70), endsBy(exited)), held(2, 0, 60, 90)},
			verdict: verdict.Undecided, reason: "a holder exited without a cause", notice: "1 late (by up to 0.01 s)"},
		{name: "an exit under a fault", holds: []*hold{held(1, 0, 10, 50, lostAt(70), endsBy(exited)), held(2, 0, 60, 90)},
			fault: true, verdict: verdict.Pass, notice: "1 late (by up to 0.01 s)"},
		{name: "an exit hides no earlier claim", holds: []*hold{held(1, 0, 10, 900, endsBy(exited)), held(2, 0, 100, 200)},
			fault: true, verdict: verdict.Violated, reason: TwoHolders, notice: "1 late (by up to 0.80 s)"},
		{name: "a doubt", holds: []*hold{held(1, 0, 10, 50)}, doubt: "why",
			verdict: verdict.Undecided, reason: "why", notice: "no loss"},
		{name: "a doubt does not hide two holders", holds: []*hold{held(1, 0, 10, 900), held(2, 0, 100, 200)}, doubt: "why",
			verdict: verdict.Violated, reason: TwoHolders, notice: "1 never"},
		{name: "a stall", holds: []*hold{held(1, 0, 10, 50)}, stalled: true,
			verdict: verdict.Stalled, reason: "no holder for 45s after the fault", notice: "no loss"},
		{name: "a stall does not hide two holders", holds: []*hold{held(1, 0, 10, 900), held(2, 0, 100, 200)}, stalled: true,
			verdict: verdict.Violated, reason: TwoHolders, notice: "1 never"},
	} {
		var r Result
		h := record{holds: c.holds, stalled: c.stalled, doubt: c.doubt}
		h.judge(&r, workload.Tally{Written: c.lost}, time.Second, !c.fault)
		if r.Verdict != c.verdict || r.Reason != c.reason || r.Notice() != c.notice || r.Fenced != c.fenced {
			t.Errorf("%s: got %s (%s), %s, fenced %v; want %s (%s), %s, fenced %v", c.name,
				r.Verdict, r.Reason, r.Notice(), r.Fenced, c.verdict, c.reason, c.notice, c.fenced)
		}
	}
}

// The timeline shows the closest pair of holders, and only the faults around them.
func TestTimeline(t *testing.T) {
	h := record{
		holds: []*hold{held(1, 1, 10, 5000), held(2, 2, 3000, 3100), held(3, 7, 9000, 9990), held(1, 3, 9500, 9600)},
		faults: []event{{100 * ms, "first"}, {200 * ms, "healed"}, {9100 * ms, "the server is killed"},
			{9999 * ms, "later"}},
		updates: []time.Duration{10 * ms, 5000 * ms, 9000 * ms, 9990 * ms}, ended: 10 * time.Second,
	}
	var r Result
	h.judge(&r, workload.Tally{}, time.Second, false)
	const want = `
 0.00 s  █    client 3 acquires the lock, with token 7
 0.10 s  █    -- the server is killed
 0.50 s  █ █  client 1 acquires the lock, with token 3
 0.60 s  █ █  client 1 releases the lock
 0.98 s  █    client 3's check still succeeds`
	if got := "\n" + strings.Join(r.Timeline, "\n"); got != want || r.GapMillis != 4990 {
		t.Errorf("gap %d ms, timeline:%s", r.GapMillis, got)
	}
}
