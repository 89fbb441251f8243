package session

import (
	"maps"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
)

// This test simulates random histories of one session: renewals that are slow in either direction,
// lost responses, pauses in machine time, and the largest allowed clock drift. The local lease must
// never outlast a deadline that machine time has reached.
func TestLeaseNeverOutlivesTheSession(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ttl := time.Duration(rapid.IntRange(500, 60_000).Draw(t, "ttl ms")) * time.Millisecond
		drift := rapid.IntRange(-500, 500).Draw(t, "drift ppm")
		local := func(real time.Duration) time.Duration {
			return real + real/1_000_000*time.Duration(drift)
		}
		b := localLease{margin: marginOf(ttl)}
		var real time.Duration
		var machine api.Instant // at real
		var serviceEnds api.Instant
		step := func(label string, most time.Duration) {
			d := time.Duration(rapid.Int64Range(0, int64(most)).Draw(t, label))
			real += d
			if !rapid.Bool().Draw(t, "is paused") {
				machine += api.Instant(d)
			}
		}
		believed := func() bool { return b.known && local(real) < b.sessionUntil() }
		for range rapid.IntRange(1, 60).Draw(t, "renewals") {
			sent := local(real)
			step("way there", ttl/2)
			if machine >= serviceEnds && serviceEnds > 0 {
				return // the session has ended
			}
			at := machine
			serviceEnds = max(serviceEnds, at.Add(api.Duration(ttl)))
			step("way back", ttl/2)
			if rapid.IntRange(0, 4).Draw(t, "lost") > 0 {
				b.credit(sent, at)
				b.renewed(at, ttl)
			}
			step("pause", ttl/3)
			if believed() && machine >= serviceEnds {
				t.Fatalf("at machine time %d the client still believes in a session that ended at %d", machine, serviceEnds)
			}
		}
		// Without further renewals, the local lease must end first.
		left := serviceEnds.Sub(machine)
		real += time.Duration(left)
		machine = serviceEnds
		if believed() {
			t.Fatalf("the service ends at %v real, the client believes until %v of its clock, which shows %v",
				real, b.sessionUntil(), local(real))
		}
	})
}

// This test simulates keys in another lock service, which expire in real time while machine time is
// stopped. The client learns only the machine time just before the key was written and the key's
// TTL, after other responses. Its lease must never outlast the key.
func TestLeaseEndsBeforeTheKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		drift := rapid.IntRange(-500, 500).Draw(t, "drift ppm")
		local := func(real time.Duration) time.Duration {
			return real + real/1_000_000*time.Duration(drift)
		}
		var b localLease
		var real time.Duration
		var machine api.Instant
		command := func() {
			sent := local(real)
			for _, step := range []string{"way there", "way back"} {
				d := time.Duration(rapid.Int64Range(0, int64(10*time.Second)).Draw(t, step))
				real += d
				if !rapid.Bool().Draw(t, "is paused") {
					machine += api.Instant(d)
				}
				if step == "way there" {
					b.credit(sent, machine)
				}
			}
		}
		for range rapid.IntRange(0, 50).Draw(t, "before") {
			command()
		}
		since, lives := machine, time.Duration(rapid.Int64Range(int64(time.Second), int64(api.GuardHoldMax)).Draw(t, "lives"))
		expires := real + lives
		real += time.Duration(rapid.Int64Range(0, int64(time.Minute)).Draw(t, "no leader")) // nothing is applied
		for range rapid.IntRange(0, 50).Draw(t, "after") {
			command()
		}
		if until, known := b.guardedUntil(since, since.Add(api.Duration(lives))); known && until > local(expires) {
			t.Fatalf("the key expires at %v of the client's clock, which believes until %v", local(expires), until)
		}
	})
}

// A week-old sample must not dominate forever on a slow clock.
func TestLeaseForgetsOldSamples(t *testing.T) {
	const ttl = 10 * time.Second
	b := localLease{margin: marginOf(ttl)}
	// The client's clock runs 100 ppm slower than machine time.
	for machine := time.Duration(0); machine < 7*24*time.Hour; machine += ttl / 3 {
		at := api.Instant(machine)
		b.credit(machine-machine/10_000, at)
		b.renewed(at, ttl)
		ends := time.Duration(b.ends)
		if until := b.sessionUntil(); until > ends-ends/10_000 {
			t.Fatalf("after %v the client believes for %v longer than the service", machine, until-(ends-ends/10_000))
		}
	}
}

func TestLeaseUsesTheBestSample(t *testing.T) {
	b := localLease{margin: time.Second}
	const at = api.Instant(api.Second)
	b.credit(10*time.Second, at)
	b.renewed(at, 10*time.Second)
	want := b.sessionUntil()
	// An acquire that waited was sent long before its grant was applied, so it is a worse sample.
	b.credit(10*time.Second, api.Instant(60*api.Second))
	if got := b.sessionUntil(); got != want {
		t.Errorf("a bad pair moved the belief from %v to %v", want, got)
	}
	// What is due at 61 s is due 1 s after a command that was sent at 70 s and applied at 60 s.
	b.credit(70*time.Second, api.Instant(60*api.Second))
	got := b.until(api.Instant(61 * api.Second))
	if got > 70*time.Second || got < 70*time.Second-time.Millisecond {
		t.Errorf("believes until %v, not just under 70s", got)
	}
}

// A delayed response moves neither the session's deadline nor the clock offset backward.
func TestLeaseDoesNotMoveBack(t *testing.T) {
	b := localLease{margin: marginOf(10 * time.Second)}
	b.credit(5*time.Second, api.Instant(5*api.Second))
	b.renewed(api.Instant(5*api.Second), 10*time.Second)
	until := b.sessionUntil()
	b.credit(time.Second, api.Instant(api.Second))
	b.renewed(api.Instant(api.Second), 10*time.Second)
	if now := b.sessionUntil(); now < until {
		t.Errorf("believed until %v, and then until %v", until, now)
	}
}

func TestMargin(t *testing.T) {
	for ttl, want := range map[time.Duration]time.Duration{
		500 * time.Millisecond: 200 * time.Millisecond,
		2 * time.Second:        200 * time.Millisecond,
		10 * time.Second:       time.Second,
	} {
		if got := marginOf(ttl); got != want {
			t.Errorf("margin of %v: %v, not %v", ttl, got, want)
		}
	}
}

func TestWindowIsFull(t *testing.T) {
	w := newWindow()
	n := 0
	for ; w.free(0) > 0 && n < 2*api.WindowSize; n++ {
		if reserved := w.free(reservedNumbers) == 0; reserved != (n >= api.WindowSize-reservedNumbers) {
			t.Fatalf("the reserve begins at %d", n)
		}
		w.take("")
	}
	if n != api.WindowSize {
		t.Errorf("%d numbers were given out", n)
	}
	w.settle(2)
	if w.mark != 1 || w.free(0) != 1 {
		t.Errorf("mark %d, %d free", w.mark, w.free(0))
	}
	if seq := w.take(""); seq != api.WindowSize+2 {
		t.Errorf("number %d after all but the second are in use", seq)
	}
	w.settle(1)
	if w.mark != 3 {
		t.Errorf("mark %d", w.mark)
	}
}

// TestWindow compares the window with a simple implementation.
func TestWindow(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWindow()
		open := map[api.Seq]string{}
		used := map[api.Seq]api.Seq{} // the last number of each slot
		for range rapid.IntRange(1, 4*api.WindowSize).Draw(t, "steps") {
			if rapid.Bool().Draw(t, "take") && w.free(0) > 0 {
				identity := rapid.SampledFrom([]string{"", "a", "b"}).Draw(t, "identity")
				next := w.next
				seq := w.take(identity)
				last := used[seq%api.WindowSize]
				if _, taken := open[last]; taken || seq < next {
					t.Fatalf("gave %d after %d, and %d is not settled", seq, next, last)
				}
				open[seq], used[seq%api.WindowSize] = identity, seq
			} else {
				seq := api.Seq(rapid.Uint64Range(0, uint64(w.next)+2).Draw(t, "seq"))
				w.settle(seq)
				delete(open, seq)
			}
		}
		lowest, has := w.next, map[string]int{}
		for seq, identity := range open {
			lowest = min(lowest, seq)
			if identity != "" {
				has[identity]++
			}
		}
		if w.mark != lowest {
			t.Fatalf("mark %d, want %d", w.mark, lowest)
		}
		if w.free(0) != api.WindowSize-len(open) || !maps.Equal(has, w.has) {
			t.Fatalf("%d free with %d in use, %v of %v", w.free(0), len(open), w.has, has)
		}
	})
}

func TestLabelIsTruncated(t *testing.T) {
	long := make([]byte, 0, 300)
	for range 100 {
		long = append(long, "ä\x00"...)
	}
	if got := LabelFor(string(long)); !api.ValidText(got, api.LabelSizeMax) || len(got) < api.LabelSizeMax-1 {
		t.Errorf("%d bytes: %q", len(got), got)
	}
	host, _ := os.Hostname()
	if got := (Config{}).withDefaults().Label; !strings.HasPrefix(got, host) || !api.ValidText(got, api.LabelSizeMax) {
		t.Errorf("default label %q", got)
	}
}

// The process is paused before and after it reads its clock. The wall-clock time that it reports is
// never late.
func TestWallTimeIsNotLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start := time.Now()
		s := &Session{now: func() time.Duration {
			time.Sleep(time.Minute)
			defer time.Sleep(time.Minute)
			return time.Since(start)
		}}
		if late := s.wallTime(time.Hour).Sub(start.Add(time.Hour)); late > 0 {
			t.Errorf("late by %v", late)
		}
	})
}
