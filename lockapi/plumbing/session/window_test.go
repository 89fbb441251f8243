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
