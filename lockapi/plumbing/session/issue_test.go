package session

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"pgregory.net/rapid"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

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

// A node serves all Redis, etcd and HTTP clients through one session, which allocates sequence
// numbers to their identities round-robin. An identity that sends thousands of commands delays
// another's acquire or release by only a few commands.
func TestIdentitiesTakeTurns(t *testing.T) {
	for _, flood := range []Priority{Ordinary, Urgent} {
		for _, modest := range []Priority{Ordinary, Urgent} {
			s := &Session{window: newWindow()}
			var sent []api.Seq
			for s.canIssue(Urgent) {
				sent = append(sent, s.take(Urgent, ""))
			}
			var greedy []*wait.Turn[seqWaiter]
			for range 5000 {
				greedy = append(greedy, s.queueOf(flood).Add("mallory", seqWaiter{ready: make(chan struct{})}))
			}
			late := s.queueOf(modest).Add("alice", seqWaiter{ready: make(chan struct{})})
			left := s.queueOf(modest).Add("alice", seqWaiter{ready: make(chan struct{})})
			s.queueOf(modest).Remove(left)
			for _, seq := range sent[:2*reservedNumbers+20] {
				s.settleSeq(seq)
			}
			if late.Value.seq == 0 || left.Value.seq != 0 {
				t.Errorf("flood %d, rank %d: the other identity waits", flood, modest)
			}
			if served := slices.IndexFunc(greedy, func(t *wait.Turn[seqWaiter]) bool { return t.Value.seq == 0 }); served < 8 {
				t.Errorf("flood %d, rank %d: %d of the first identity's", flood, modest, served)
			}
		}
	}
}

// Urgent commands may use the reserved slots, even while the session closes. Once they have
// overtaken enough waiting commands, the two kinds alternate.
func TestUrgentCommandsGoFirst(t *testing.T) {
	s := testSession(t, silent{})
	for s.canIssue(Ordinary) {
		s.take(Ordinary, "")
	}
	var ordinary []*wait.Turn[seqWaiter]
	for range 4 {
		ordinary = append(ordinary, s.ordinary.Add("", seqWaiter{ready: make(chan struct{})}))
	}
	s.closing = true
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so that issue does not wait
	_, err := s.issue(ended, new(api.Command), nil, Ordinary)
	assert.ErrorIs(t, err, backend.ErrClosed, "an ordinary command while closing")
	urgent := func() (n int) {
		for c := new(api.Command); ; n++ {
			if _, err := s.issue(ended, c, nil, Urgent); err != nil || n > api.WindowSize {
				return n
			}
			s.settleSeq(c.Seq)
		}
	}
	if n := urgent(); n != reservedNumbers {
		t.Errorf("%d urgent commands went first", n)
	}
	for i := range 3 {
		s.settleSeq(api.Seq(i + 1))
		if n := urgent(); n != 1 || ordinary[i].Value.seq == 0 || ordinary[i+1].Value.seq != 0 {
			t.Errorf("%d urgent commands after ordinary command %d", n, i)
		}
	}
}

// An identity may use reserved slots only for urgent commands, and they count toward its share.
func TestShareOfAnIdentity(t *testing.T) {
	for p, slots := range map[Priority]int{Ordinary: api.WindowSize - reservedNumbers, Urgent: api.WindowSize} {
		s := &Session{window: newWindow()}
		for s.canIssueTo("a", p) {
			s.take(p, "a")
		}
		if s.window.inUse != slots*3/4 || !s.canIssueTo("b", p) {
			t.Errorf("priority %d: %d of %d slots", p, s.window.inUse, slots)
		}
	}
}
