package cluster

import (
	"maps"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// A leader's disk becomes slow while its followers' stay fast. Leadership moves to the fastest, but
// not during a membership change.
func TestSlowDiskDoesNotLead(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	slow, follower := w.leaderAndFollower()
	for _, c := range w.all() {
		c.writeTime.Store(int64(5 * time.Millisecond))
	}
	follower.writeTime.Store(int64(time.Millisecond))
	if _, taken := slow.members.Lock.Acquire(api.Nonce{Hi: 1}, "a change", slow.now()); !taken {
		t.Fatal("there is a change already")
	}
	slow.writeTime.Store(int64(time.Second))
	time.Sleep(slowWritesFor + 2*slowDiskInterval)
	if w.leader() != slow {
		t.Error("it transferred the leadership during a change of the members")
	}
	slow.members.Lock.Release(false, slow.now())
	w.until("the fastest node to lead", func() bool { return w.leader() == follower })
}

// leadership simulates a cluster whose leader consults slowDisk. It returns the leader in each
// second, and the number of transfers.
func leadership(seconds int, writeTimes func(second int) map[string]time.Duration) (led map[string]int, transfers int) {
	led = make(map[string]int)
	nodes := map[string]*slowDisk{"a": {}, "b": {}, "c": {}}
	leader, step := "a", slowDiskInterval
	for now := step; now < time.Duration(seconds)*time.Second; now += step {
		led[leader]++
		others := writeTimes(int(now / time.Second))
		own := others[leader]
		delete(others, leader)
		if to := nodes[leader].successor(now, own, others); to != "" {
			leader = to
			transfers++
		}
	}
	return led, transfers
}

func TestSuccessorOfASlowDisk(t *testing.T) {
	const fast, slow = 5 * time.Millisecond, time.Second
	hour := 3600
	for _, c := range []struct {
		what    string
		times   func(second int) map[string]time.Duration
		leader  string // for most of the time
		atLeast int    // transfers
		atMost  int
	}{
		{"all are fast", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": fast, "b": fast, "c": fast}
		}, "a", 0, 0},
		{"all are slow", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": slow, "b": slow / 2, "c": slow}
		}, "a", 0, 0},
		{"the leader's is slow", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": slow, "b": 2 * fast, "c": fast}
		}, "c", 1, 1},
		{"another one's is slow", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": fast, "b": slow, "c": fast}
		}, "a", 0, 0},
		{"slower, but not slow", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": slowWriteMin - 1, "b": fast, "c": fast}
		}, "a", 0, 0},
		{"a pause of the leader's now and then", func(s int) map[string]time.Duration {
			all := map[string]time.Duration{"a": fast, "b": fast, "c": fast}
			if s%10 == 0 {
				all["a"] = slow
			}
			return all
		}, "a", 0, 0},
		{"nothing is known of others", func(int) map[string]time.Duration {
			return map[string]time.Duration{"a": slow, "b": 0}
		}, "a", 0, 0},
		{"all but one are slow, another one each ten seconds", func(s int) map[string]time.Duration {
			all := map[string]time.Duration{"a": slow, "b": slow, "c": slow}
			all[string(rune('a'+s/10%3))] = fast
			return all
		}, "", 3, 30},
	} {
		led, transfers := leadership(hour, func(s int) map[string]time.Duration { return maps.Clone(c.times(s)) })
		if transfers < c.atLeast || transfers > c.atMost || c.leader != "" && led[c.leader] < hour {
			t.Errorf("%s: %d transfers, %v", c.what, transfers, led)
		}
	}
}

// The write time is the median of the latest writes, and becomes unknown soon after them.
func TestWriteTimes(t *testing.T) {
	var w writeTimes
	for i, c := range []struct{ took, want time.Duration }{
		{10, 0}, {20, 0}, {1000, 20}, {1000, 1000}, {30, 1000}, {40, 40}, {50, 40},
	} {
		w.add(c.took, time.Duration(i))
		if got := w.median(time.Duration(i)); got != c.want {
			t.Errorf("after write %d: %d, want %d", i, got, c.want)
		}
	}
	if recent, later := w.median(writesMeasuredFor+4), w.median(writesMeasuredFor+5); recent != 40 || later != 0 {
		t.Errorf("half a minute later: %d, %d", recent, later)
	}
}

// The pause between a node's transfers doubles up to a limit, and starts over after a quiet period.
func TestSlowDiskBackoff(t *testing.T) {
	var disk slowDisk
	var now time.Duration
	untilTransfer := func() time.Duration {
		start := now
		for now-start < time.Hour && disk.successor(now, time.Second, map[string]time.Duration{"b": 1}) == "" {
			now += time.Second
		}
		return now - start
	}
	for _, seconds := range []time.Duration{1, 30, 60, 120, 240, 480, 960, 1800, 1800} {
		wantEqual(t, "pause", untilTransfer(), seconds*time.Second)
	}
	now += 2 * time.Hour
	for _, seconds := range []time.Duration{1, 30} {
		wantEqual(t, "pause after a quiet period", untilTransfer(), seconds*time.Second)
	}
}
