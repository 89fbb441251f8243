package fsm

import (
	"bytes"
	"fmt"
	"io"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// A workload has a state machine with many sessions, which hold many names, and the next entry.
type workload struct {
	s     *State
	index api.Index
	e     Entry
	seq   []api.Seq // the last one of each session
	wants [][]api.LockSpec
}

// newWorkload makes a state with that many sessions and held names.
func newWorkload(b testing.TB, sessions, names int) *workload {
	b.Helper()
	w := &workload{s: New(), seq: make([]api.Seq, sessions)}
	for i := range sessions {
		w.add(api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: uint64(i)}, TTL: api.TTLMax})
	}
	for i := range names {
		w.acquire(i%sessions, fmt.Sprintf("held/%d", i))
	}
	w.apply()
	for i := range 1024 {
		w.wants = append(w.wants, []api.LockSpec{{Name: fmt.Sprintf("idle/%d", i), Kind: api.KindLock, Mode: api.Exclusive}})
	}
	if w.s.locks.Len() != names {
		b.Fatalf("%d names, not %d", w.s.locks.Len(), names)
	}
	return w
}

func (w *workload) add(c api.Command) {
	w.e.Commands = append(w.e.Commands, c)
	if len(w.e.Commands) == CommandsMax {
		w.apply()
	}
}

func (w *workload) apply() []api.Outcome {
	w.index++
	out := w.s.Apply(w.index, 1, &w.e)
	w.e.Commands = w.e.Commands[:0]
	return out
}

func (w *workload) next(session int) api.Command {
	w.seq[session]++
	seq := w.seq[session]
	return api.Command{Session: api.SessionID(session + 1), Seq: seq, Mark: seq}
}

func (w *workload) acquire(session int, name string) {
	c := w.next(session)
	c.Op = api.OpAcquire
	c.Wait = api.Forever
	c.Specs = []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
	w.add(c)
}

// BenchmarkApply applies entries in which 256 sessions acquire an idle name each, and entries that
// release them. The time is per command.
func BenchmarkApply(b *testing.B) {
	const batch = 256
	for _, c := range []struct {
		names   int
		watched bool // changes are recorded
	}{{1, false}, {256, false}, {256, true}, {100_000, false}} {
		b.Run(fmt.Sprintf("held=%d,watched=%v", c.names, c.watched), func(b *testing.B) {
			w := newWorkload(b, batch, c.names)
			w.s.Watch(c.watched)
			var grants [batch]api.GrantID
			b.ReportAllocs()
			b.ResetTimer()
			for n := 0; n < b.N; n += 2 * batch {
				for i := range batch {
					c := w.next(i)
					c.Op = api.OpAcquire
					c.Wait = api.Forever
					c.Specs = w.wants[i]
					w.e.Commands = append(w.e.Commands, c)
				}
				for i, o := range w.apply() {
					grants[i] = o.Result.Grant
				}
				for i := range batch {
					c := w.next(i)
					c.Op, c.Grant = api.OpRelease, grants[i]
					w.e.Commands = append(w.e.Commands, c)
				}
				w.apply()
			}
		})
	}
}

// BenchmarkHandOver has 16 sessions that want one name. Each entry releases it, hands it over, and
// adds a waiter. The time is per entry.
func BenchmarkHandOver(b *testing.B) {
	const sessions = 16
	w := newWorkload(b, sessions, 0)
	want := []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}}
	holder, grant := 0, api.GrantID(1)
	for i := range sessions {
		w.acquire(i, "x")
	}
	w.apply()
	seen := make([]api.EventID, sessions)
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		release, again := w.next(holder), w.next(holder)
		release.Op = api.OpRelease
		release.Grant = grant
		release.Seen = seen[holder]
		again.Op = api.OpAcquire
		again.Wait = api.Forever
		again.Specs = want
		w.e.Commands = append(w.e.Commands, release, again)
		for _, o := range w.apply() {
			if o.Kind == api.OutcomeGranted {
				holder, grant = int(o.Key.Session)-1, o.Result.Grant
				seen[holder] = o.Event
			}
		}
	}
}

// BenchmarkPassSearch measures a handover that finds a set at the head of the queue, and searches
// for a request that can pass it. There is none, and without a declared waiter, no search.
func BenchmarkPassSearch(b *testing.B) {
	for _, declared := range []bool{false, true} {
		b.Run(fmt.Sprint("declared=", declared), func(b *testing.B) {
			s := New()
			seq := api.Seq(0)
			acquire := func(owner string, names ...string) {
				seq++
				c := api.Command{Op: api.OpAcquire, Session: 1, Seq: seq, Owner: owner, Wait: api.Forever, Detect: declared}
				for _, name := range names {
					c.Specs = append(c.Specs, api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive})
				}
				apply(s, c)
			}
			apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
			acquire("holder", "a")
			for i := range 16 {
				owner := fmt.Sprint("o", i)
				acquire(owner, "held by "+owner)
				acquire(owner, "a", "b")
			}
			b.ReportAllocs()
			for b.Loop() {
				s.steps = 0
				s.grantQueue("b")
			}
		})
	}
}

// BenchmarkRenew applies entries of 1,000 renewals, of 10,000 sessions. The time is per renewal.
func BenchmarkRenew(b *testing.B) {
	const sessions, batch = 10_000, 1000
	w := newWorkload(b, sessions, sessions)
	b.ReportAllocs()
	b.ResetTimer()
	for n := 0; n < b.N; n += batch {
		w.e.Term, w.e.Now = 1, w.e.Now+api.Instant(api.Millisecond)
		for i := range batch {
			w.e.Commands = append(w.e.Commands, api.Command{
				Op: api.OpRenew, Session: api.SessionID((n+i)%sessions + 1), Seq: api.Seq(n),
			})
		}
		w.apply()
	}
}

// BenchmarkView makes a View, applies an entry of 256 commands right after it, which must copy what
// it changes, and writes the View.
func BenchmarkView(b *testing.B) {
	for _, names := range []int{100_000, 1_000_000} {
		w := newWorkload(b, 10_000, names)
		b.Run(fmt.Sprintf("held=%d", names), func(b *testing.B) {
			for range b.N {
				w.s.View()
			}
		})
		b.Run(fmt.Sprintf("held=%d/apply-after", names), func(b *testing.B) {
			b.ReportAllocs()
			for range b.N {
				b.StopTimer()
				v := w.s.View()
				for i := range 256 {
					c := w.next(i * 39)
					c.Op, c.Specs = api.OpAcquire, w.wants[i]
					w.e.Commands = append(w.e.Commands, c)
				}
				b.StartTimer()
				out := w.apply()
				b.StopTimer()
				for i := range 256 {
					c := w.next(i * 39)
					c.Op, c.Grant = api.OpRelease, out[i].Result.Grant
					w.e.Commands = append(w.e.Commands, c)
				}
				w.apply()
				v.Applied()
				b.StartTimer()
			}
		})
		b.Run(fmt.Sprintf("held=%d/write", names), func(b *testing.B) {
			v := w.s.View()
			for range b.N {
				n, err := v.WriteTo(io.Discard)
				if err != nil {
					b.Fatal(err)
				}
				b.SetBytes(n)
			}
		})
	}
}

// BenchmarkRestore restores a state of 100,000 holds, and checks its invariants.
func BenchmarkRestore(b *testing.B) {
	snap := snapshot(b, newWorkload(b, 10_000, 100_000).s)
	b.SetBytes(int64(len(snap)))
	b.ReportAllocs()
	b.ResetTimer()
	for range b.N {
		if _, err := Restore(bytes.NewReader(snap)); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkEntry encodes and decodes an entry of 256 acquires. The time is per entry.
func BenchmarkEntry(b *testing.B) {
	w := newWorkload(b, 1, 0)
	for i := range 256 {
		c := w.next(0)
		c.Op = api.OpAcquire
		c.Wait = api.Forever
		c.Specs = w.wants[i]
		w.e.Commands = append(w.e.Commands, c)
	}
	var encoded []byte
	encode := func() {
		encoded = AppendEntryHeader(encoded)
		for i := range w.e.Commands {
			encoded = api.AppendCommand(encoded, &w.e.Commands[i])
		}
		encoded = SealEntry(encoded, 1, 1, 0, Check{}, len(w.e.Commands))
	}
	encode()
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(encoded)))
		for range b.N {
			encode()
		}
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		b.SetBytes(int64(len(encoded)))
		var e Entry
		for range b.N {
			if err := DecodeEntry(encoded, &e); err != nil {
				b.Fatal(err)
			}
		}
	})
	b.Run("outcomes", func(b *testing.B) {
		w.index++
		out := w.s.Apply(w.index, 1, &w.e)
		var frame []byte
		var o api.Outcome
		b.ReportAllocs()
		for range b.N {
			frame = frame[:0]
			for i := range out {
				frame = api.AppendOutcome(frame, &out[i])
			}
			for rest := frame; len(rest) > 0; {
				n, err := api.DecodeOutcome(rest, &o)
				if err != nil {
					b.Fatal(err)
				}
				rest = rest[n:]
			}
		}
	})
}

// BenchmarkDeadlock measures finding that a request closes no cycle although its owner's lock has
// waiters: behind 9,000 others in one queue, and among 1,000 waiters for 100 names.
func BenchmarkDeadlock(b *testing.B) {
	for _, size := range []struct{ names, waiters int }{{1, 9000}, {100, 1000}} {
		b.Run(fmt.Sprintf("%d names, %d waiters", size.names, size.waiters), func(b *testing.B) {
			s := New()
			seq := api.Seq(0)
			acquire := func(name, owner string, detect bool) api.Result {
				seq++
				return apply(s, api.Command{
					Op: api.OpAcquire, Session: 1, Seq: seq, Mark: seq, Owner: owner, Wait: api.Forever,
					Detect: detect,
					Specs:  []api.LockSpec{{Name: name, Kind: api.KindLock, Mode: api.Exclusive}},
				})
			}
			apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour})
			acquire("mine", "me", false)
			acquire("mine", "you", false)
			for i := range size.names + size.waiters {
				acquire(fmt.Sprint("n", i%size.names), fmt.Sprint("o", i), false)
			}
			for b.Loop() {
				if r := acquire("n0", "me", true); r.Status != api.StatusQueued {
					b.Fatalf("got %v; want %v", r.Status, api.StatusQueued)
				}
				apply(s, api.Command{Op: api.OpAbandon, Session: 1, Seq: seq + 1, Mark: seq + 1, Target: seq})
				seq++
			}
		})
	}
}
