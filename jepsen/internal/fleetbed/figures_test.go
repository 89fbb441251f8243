//go:build root

package fleetbed

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	// crowdedAbove is the number of replicas above which two cores measure their scheduler.
	crowdedAbove = 10
	// calmFor is about as long as a deployment of 20 replicas.
	calmFor = 10 * time.Second
)

// BenchmarkFleet prints, for each event, the longest time without a grant on the worst replica that
// stays. For a fleet of more than crowdedAbove replicas, "s-calm" is the same figure without any
// membership change.
//
// It fails if a replica loses a lock before it is stopped, because no event here justifies that.
func BenchmarkFleet(b *testing.B) {
	program := kit.Build(b, "../clients/fleetreplica")
	row := func(name string, size int, event func(*Trial) error) {
		b.Run(name, func(b *testing.B) { measureFleet(b, program, size, event) })
	}
	for _, size := range []int{1, 2, 3, 10, 50} {
		row(fmt.Sprint("cold-start-", size), 0, func(f *Trial) error { return f.AwaitReady(f.Add(size)...) })
	}
	row("calm-3", 3, func(*Trial) error {
		time.Sleep(calmFor)
		return nil
	})
	for _, d := range []struct{ size, surge int }{{1, 1}, {3, 1}, {20, 1}, {20, 5}} { // 25 % of 3 is 1
		row(fmt.Sprintf("deploy-%d-surge-%d", d.size, d.surge), d.size, func(f *Trial) error {
			return f.Deploy(f.Running(), d.surge)
		})
	}
	for _, s := range []struct{ from, to int }{{3, 50}, {50, 3}, {3, 1}} {
		row(fmt.Sprintf("scale-%d-to-%d", s.from, s.to), s.from, func(f *Trial) error { return f.scale(s.to) })
	}
	row("kill-10-voters", 3, func(f *Trial) error {
		for range 10 {
			f.Kill(f.victim(), false)
			f.Add(1)
			time.Sleep(30 * time.Second)
		}
		return nil
	})
	row("zero-and-back", 3, func(f *Trial) error {
		if err := f.scale(0); err != nil {
			return err
		}
		f.Add(3)
		return nil
	})
}

// The benchmark's check can fail: a replica that is paused for longer than its TTL loses its lock.
func TestLossIsNoticed(t *testing.T) {
	f := NewTrial(newFleet(t, kit.Build(t, "../clients/fleetreplica"), false), rand.Uint64(), t.Logf)
	require.NoError(t, f.scale(3))
	paused := f.victim()
	paused.host.Pause()
	time.Sleep(outageMax)
	paused.host.Resume()
	kit.WaitFor(t, "a violation", func() bool {
		f.CheckNoLosses()
		return len(f.Violations) > 0
	})
	assert.Contains(t, f.Violations[0], fmt.Sprint(paused, " lost a lock"))
}

func newFleet(tb testing.TB, program string, idle bool) *Fleet {
	tb.Helper()
	f, err := New(Options{Program: program, Dir: tb.ArtifactDir(), Scratch: tb.TempDir(), Idle: idle})
	require.NoError(tb, err)
	tb.Cleanup(func() { assert.NoError(tb, f.Close()) })
	return f
}

// measureFleet reports the impact of an event on a fleet of some size. For a cold start, the stall
// is the time until every replica has been granted a lock.
func measureFleet(b *testing.B, program string, size int, event func(*Trial) error) {
	f := NewTrial(newFleet(b, program, false), rand.Uint64(), b.Logf)
	require.NoError(b, f.scale(size))
	if size > crowdedAbove {
		measureCalm(b, f)
	}
	since := history.HostClock()
	require.NoError(b, event(f))
	require.NoError(b, f.Settle())
	impact := f.ImpactSince(since)
	if size == 0 {
		for _, r := range f.Running() {
			impact.Stall = max(impact.Stall, time.Duration(r.firstGrant()-since))
		}
	}
	if size <= crowdedAbove && len(f.Running()) > crowdedAbove {
		measureCalm(b, f)
	}
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(impact.Stall.Seconds(), "s-without-grant")
	b.ReportMetric(float64(impact.Losses), "locks-lost")
	b.ReportMetric(float64(len(impact.Failed)), "failed-leaves")
	b.ReportMetric(float64(len(f.clusterLives())), "clusters")
	holds, err := f.Check()
	require.NoError(b, err)
	f.CheckNoLosses()
	assert.Empty(b, f.Violations)
	assert.Empty(b, checker.MutualExclusion(holds))
}

func measureCalm(b *testing.B, f *Trial) {
	time.Sleep(2 * time.Second) // the leader adds standbys after the fleet has settled
	since := history.HostClock()
	time.Sleep(calmFor)
	b.ReportMetric(f.ImpactSince(since).Stall.Seconds(), "s-calm")
}

// BenchmarkFleetIdle prints the percentage of a core that the busiest replica of each role uses.
func BenchmarkFleetIdle(b *testing.B) {
	const warmup, window = 10 * time.Second, 20 * time.Second
	program := kit.Build(b, "../clients/fleetreplica")
	for _, size := range []int{3, 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			f := newFleet(b, program, true)
			require.NoError(b, f.AwaitReady(f.Add(size)...))
			time.Sleep(warmup)
			used := make(map[*Replica]time.Duration)
			for _, r := range f.Running() {
				require.NoError(b, f.Refresh(r))
				used[r] = cpuTime(b, r)
			}
			time.Sleep(window)
			busiest := make(map[string]time.Duration)
			for r, before := range used {
				role := roleOf(r.State())
				busiest[role] = max(busiest[role], cpuTime(b, r)-before)
			}
			b.ReportMetric(0, "ns/op")
			for role, d := range busiest {
				b.ReportMetric(100*d.Seconds()/window.Seconds(), "%-"+role)
			}
		})
	}
}

// cpuTime returns how long the replica's current threads have run.
func cpuTime(b *testing.B, r *Replica) (sum time.Duration) {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", r.process.Pid)) // the pattern is valid
	for _, path := range threads {
		text, err := os.ReadFile(path)
		require.NoError(b, err)
		var ran time.Duration
		_, err = fmt.Sscan(string(text), &ran)
		require.NoError(b, err)
		sum += ran
	}
	return sum
}

func roleOf(s history.ReplicaState) string {
	switch _, votes := s.Voters[s.ID]; {
	case s.Leads():
		return "leader"
	case s.Spare:
		return "spare"
	case votes:
		return "follower"
	}
	return "standby"
}
