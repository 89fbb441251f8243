package cluster

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport"
)

func startOf(year int) api.WallTime {
	return api.WallTime(time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).UnixNano())
}

// clockOf returns a node's wall clock, or nil for the system's.
func (w *testCluster) clockOf(id string) func() api.WallTime {
	if w.years == nil {
		return nil
	}
	start, started := startOf(w.years[id[0]-'a']), time.Now()
	return func() api.WallTime {
		return start + api.WallTime(time.Since(started)) + api.WallTime(w.clockStep.Load())
	}
}

func newClusterIn(t *testing.T, years ...int) *testCluster {
	return newTestClusterWith(t, len(years), nil, func(w *testCluster) { w.years = years })
}

// grant opens a session, and acquires a name with it.
func (w *testCluster) grant(name string) api.Result {
	w.t.Helper()
	p := w.open(w.leader(), time.Hour)
	r := w.do(w.leader(), p.acquire(name, 0))
	require.NoError(w.t, backend.ErrorOf(r))
	r.Session = p.id
	return r
}

func wantHigher(t *testing.T, before, after api.Result) {
	t.Helper()
	if after.Token <= before.Token || after.Session <= before.Session || after.Grant <= before.Grant {
		t.Errorf("token %v, session %v and grant %v follow %v, %v and %v",
			after.Token, after.Session, after.Grant, before.Token, before.Session, before.Grant)
	}
}

func wantOf2031(t *testing.T, token api.Token) {
	t.Helper()
	if token < fsm.FloorAt(startOf(2031)) || token >= fsm.FloorAt(startOf(2032)) {
		t.Errorf("got token %v, want one of 2031", token)
	}
}

// whileStopped stops all nodes, calls change, and starts them again.
func (w *testCluster) whileStopped(change func() error) {
	w.t.Helper()
	nodes := w.all()
	for _, c := range nodes {
		w.kill(c)
	}
	require.NoError(w.t, change())
	for _, c := range nodes {
		w.restart(c)
	}
	for _, c := range nodes {
		w.ready(c)
	}
}

//fault:floor-ignored
func TestAllDisksLost(t *testing.T) { bubble.Test(t, testAllDisksLost) }

func testAllDisksLost(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	before := w.grant("x")
	w.whileStopped(func() error { return os.RemoveAll(w.dir) })
	wantHigher(t, before, w.grant("x"))
}

//fault:floor-ignored
func TestAllDisksRolledBack(t *testing.T) { bubble.Test(t, testAllDisksRolledBack) }

func testAllDisksRolledBack(t *testing.T) {
	w, old := newTestCluster(t, 3, nil), t.TempDir()
	w.whileStopped(func() error { return os.CopyFS(old, os.DirFS(w.dir)) })
	before := w.grant("x")
	w.whileStopped(func() error { return errors.Join(os.RemoveAll(w.dir), os.CopyFS(w.dir, os.DirFS(old))) })
	wantHigher(t, before, w.grant("x"))
}

// Node a bootstraps the cluster, and is its only voter at first.
func TestFloorFollowsMedianClock(t *testing.T) {
	t.Parallel()
	for name, years := range map[string][]int{
		"one clock is ahead":        {2031, 2050, 2031},
		"one clock is behind":       {2027, 2031, 2033},
		"two clocks are absurd":     {2060, 2060, 2031},
		"two clocks were never set": {1971, 2031, 1971},
	} {
		bubble.Run(t, name, func(t *testing.T) {
			wantOf2031(t, newClusterIn(t, years...).grant("x").Token)
		})
	}
}

// A cluster that keeps its disks never depends on the clock, and says when the floor would fail.
func TestWrongClockIsReported(t *testing.T) { bubble.Test(t, testWrongClockIsReported) }

func testWrongClockIsReported(t *testing.T) {
	w := newClusterIn(t, 2033)
	last := w.grant("first")
	if problem := w.leader().condition().Floor; problem != "" {
		t.Errorf("got %v; want none", problem)
	}
	for year, want := range map[int]string{2031: "lost before 2033-01-01", 2060: "implausible clock"} {
		w.years = []int{year}
		w.whileStopped(func() error { return nil })
		next := w.grant(want)
		if problem := w.leader().condition().Floor; next.Token != last.Token+1 || !strings.Contains(problem, want) {
			t.Errorf("%d: token %v after %v, and the report is %q", year, next.Token, last.Token, problem)
		}
		last = next
	}
}

func TestRestoreWithClockBehind(t *testing.T) { bubble.Test(t, testRestoreWithClockBehind) }

func testRestoreWithClockBehind(t *testing.T) {
	old := newClusterIn(t, 2033)
	file := old.save(old.leader())
	before := old.grant("x")
	w := newClusterIn(t, 2031)
	_, err := w.leader().RestoreSnapshot(t.Context(), bytes.NewReader(file), admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	wantHigher(t, before, w.grant("x"))
}

// Neither the host that saves a backup nor the one that restores it has a say of its own. Here both
// are years behind their clusters.
func TestRestoreIgnoresSingleClocks(t *testing.T) { bubble.Test(t, testRestoreIgnoresSingleClocks) }

func testRestoreIgnoresSingleClocks(t *testing.T) {
	old := newClusterIn(t, 2030)
	old.grant("x")
	var file bytes.Buffer
	origin := backup.Origin{ClusterID: "lost", SavedAt: time.Unix(0, int64(startOf(2027)))}
	require.NoError(t, backup.Write(&file, origin, old.leader().machine.View()))
	w := newClusterIn(t, 2031, 2031, 2027)
	done, err := w.nodes["c"].RestoreSnapshot(t.Context(), &file, admin.Restore{ClientsStopped: true})
	require.NoError(t, err)
	if lead := tokenLead(done.Floor, startOf(2031)); lead > time.Hour {
		t.Errorf("the counter is %v ahead of the clocks", lead)
	}
}

// All clocks are set while the cluster runs, and opens no stream.
//
//fault:clock-reading-not-renewed
func TestFloorFollowsCorrectedClocks(t *testing.T) {
	bubble.Test(t, testFloorFollowsCorrectedClocks)
}

func testFloorFollowsCorrectedClocks(t *testing.T) {
	w := newClusterIn(t, 2030, 2030, 2030)
	p := w.open(w.leader(), time.Hour)
	w.until("the probes", func() bool {
		links, _ := w.leader().links()
		return len(links) == 2
	})
	w.mu.Lock()
	w.blocked[transport.KindControl] = true // a query between nodes would renew the readings too
	w.mu.Unlock()
	for _, year := range []int{2031, 2032, 2033} { // at first, a young cluster still opens streams
		w.clockStep.Store(int64(startOf(year) - startOf(2030)))
		w.until("a token of that year", func() bool {
			time.Sleep(100 * time.Millisecond) // each attempt costs two entries
			r := w.do(w.leader(), p.acquire("x", 0))
			w.do(w.leader(), p.release(r.Grant))
			return r.Token > fsm.FloorAt(startOf(year))
		})
	}
}

func TestRestoreNeedsClockOrToken(t *testing.T) { bubble.Test(t, testRestoreNeedsClockOrToken) }

func testRestoreNeedsClockOrToken(t *testing.T) {
	_, err := newClusterIn(t, 2060).leader().RestoreSnapshot(t.Context(), nil, admin.Restore{NoBackup: true})
	if !errors.Is(err, backend.ErrRefused) || !strings.Contains(err.Error(), "--min-token") {
		t.Errorf("got %v; want ErrRefused that mentions --min-token", err)
	}
}

// A leader is left with one clock, which then steps forward, back, and to the right time.
//
//fault:lone-clock-steps-floor
func TestLoneClockCannotStepFloor(t *testing.T) {
	var pace floorPace
	right, fast, slow := startOf(2031), startOf(2050), startOf(2027)
	for i, c := range []struct {
		clocks []api.WallTime
		want   api.WallTime
	}{
		{[]api.WallTime{slow}, slow},
		{[]api.WallTime{slow, right, right}, right},
		{[]api.WallTime{fast}, right},
		{[]api.WallTime{fast, startOf(1971)}, right},
		{[]api.WallTime{slow}, slow},
		{[]api.WallTime{right}, right},
		{[]api.WallTime{fast, fast}, fast},
	} {
		now := time.Duration(i) * time.Hour
		for j := range c.clocks {
			c.clocks[j] += api.WallTime(now)
		}
		got, behind := pace.next(c.clocks, 1, now)
		want := fsm.FloorAt(c.want + api.WallTime(now))
		if got != want || tokenLead(fsm.FloorOf(c.clocks, 1), c.want+api.WallTime(now)) != behind {
			t.Errorf("step %d: the floor is %v and %v behind, want %v", i, got, behind, want)
		}
	}
}

// Without an election, a cluster's tokens pass a younger cluster's.
//
//fault:floor-not-renewed
func TestTokensPassStrayCluster(t *testing.T) { bubble.Test(t, testTokensPassStrayCluster) }

func testTokensPassStrayCluster(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	w.grant("x")
	seen, attempt := newTestCluster(t, 1, nil).grant("x"), 0
	kit.WaitFor(t, "a higher token", func() bool {
		attempt++
		return w.grant(strconv.Itoa(attempt)).Token > seen.Token+1_000_000 // more than grants can add
	})
}

// A fleet forms with one voter, whose clock is wrong. Its first grant has the others' floor.
//
//fault:founder-sets-floor
func TestFleetFormsWithWrongClock(t *testing.T) {
	t.Parallel()
	for name, year := range map[string]int{"ahead": 2036, "behind": 2027, "never set": 1971} {
		bubble.Run(t, name, func(t *testing.T) {
			founder := startFleetIn(t, year, 2031, 2031)[0]
			wantOf2031(t, founder.machine.View().Gaps()[0].To)
			wantOf2031(t, founder.machine.View().LastToken())
		})
	}
}

// retireAsLost recovers a fleet until a node has stopped, to be opened again.
func retireAsLost(t *testing.T, n *Node, dead ...string) {
	claim := admin.Recovery{Lost: n.identity.ClusterID().String(), Dead: strings.Join(dead, ",")}
	kit.WaitFor(t, "the retirement", func() bool {
		_, err := n.internal().Recover(claim)
		require.NoError(t, err)
		return errors.Is(n.Err(), ErrRetired)
	})
}

// The survivor of a quorum loss saves the old state, forms the new cluster and restores it, all
// with a wrong clock. Tokens that jumped ahead would fall once all replicas are replaced.
func TestFleetRecoversWithWrongClock(t *testing.T) {
	t.Parallel()
	for name, year := range map[string]int{"ahead": 2036, "behind": 2027} {
		bubble.Run(t, name, func(t *testing.T) {
			all := startFleetIn(t, year, 2031, 2031)
			kit.WaitFor(t, "three voters", func() bool { return len(all[0].voterIDs()) == 3 })
			require.NoError(t, errors.Join(all[1].Abort(), all[2].Abort()))
			retireAsLost(t, all[0], all[1].address, all[2].address)
			_ = all[0].Abort()
			now := startOf(2031) + api.WallTime(time.Minute)
			for i, old := range all {
				cfg, hooks := old.cfg, old.hooks
				if i > 0 {
					cfg.DataDir, hooks.wallClock = t.TempDir(), func() api.WallTime { return now }
				}
				n, err := openNode(cfg, hooks)
				require.NoError(t, err)
				t.Cleanup(func() { _ = n.Abort() })
				all[i] = n
			}
			kit.WaitFor(t, "the restore", func() bool { return len(all[0].members.Members()) > 1 })
			require.Len(t, all[0].machine.Predecessors(), 1, "nothing was restored")
			if last := all[0].machine.View().LastToken(); last < fsm.FloorAt(now) || tokenLead(last, now) > leadTolerated {
				t.Errorf("the counter is at %v, want about %v", last, fsm.FloorAt(now))
			}
		})
	}
}

// The only voter elects itself before any other replica can have reported.
//
//fault:restarted-voter-sets-floor
func TestRestartedVoterWaitsForClocks(t *testing.T) {
	bubble.Test(t, testRestartedVoterWaitsForClocks)
}

func testRestartedVoterWaitsForClocks(t *testing.T) {
	all := startFleetIn(t, 2036, 2031)
	kit.WaitFor(t, "a standby", func() bool { return len(all[0].members.Members()) == 2 })
	require.NoError(t, errors.Join(all[0].Abort(), all[1].Abort()))
	voter, err := openNode(all[0].cfg, all[0].hooks)
	require.NoError(t, err)
	defer voter.Abort()
	kit.WaitFor(t, "a takeover", func() bool { return voter.machine.Facts().Term > all[0].machine.Facts().Term })
	token := voter.machine.View().LastToken()
	if voter.suspension.active() { // afterwards, one clock is all that there is
		wantOf2031(t, token)
	}
}

// startFleetIn starts replicas whose clocks are stopped in the given years, and waits until they
// are ready. The first has the lowest address, so it forms the cluster.
func startFleetIn(t *testing.T, years ...int) (all []*Node) {
	t.Helper()
	h := newTestHost()
	listed := h.addresses(len(years))
	for i, year := range years {
		n, err := openNode(Config{
			ID: strconv.Itoa(i), DataDir: t.TempDir(), Listen: listed[i], ClusterKey: make([]byte, 32), Voters: 3,
			Discover: func(context.Context) ([]string, error) { return listed, nil }, Wiring: h.wiring(),
			BootstrapExpect: 1, BootstrapWait: time.Millisecond,
		}, testHooks{wallClock: func() api.WallTime { return startOf(year) }})
		require.NoError(t, err)
		t.Cleanup(func() { _ = n.Abort() })
		all = append(all, n)
	}
	for _, n := range all {
		kit.WaitFor(t, "a ready replica", func() bool { return n.Health() == nil })
	}
	return all
}

// A cluster has opened sessions, but issued no token. Its successor must not repeat their IDs.
//
//fault:successor-repeats-ids
func TestEndingCoversIDs(t *testing.T) { bubble.Test(t, testEndingCoversIDs) }

func testEndingCoversIDs(t *testing.T) {
	old := startFleetIn(t, 2031)[0]
	open := api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Hour}
	before, err := old.do(t.Context(), open)
	require.NoError(t, err)
	ending, err := pilotedNode{old}.Ending(t.Context())
	require.NoError(t, err)
	w := newClusterIn(t, 2027)
	require.NoError(t, pilotedNode{w.leader().Node}.RaiseTokens(w.ctx(), ending.Token))
	if after := w.open(w.leader(), time.Hour).id; after <= before.Session {
		t.Errorf("session %v follows %v, want a higher one", after, before.Session)
	}
}

// Every member's report has its clock, so that the doctor can name the wrong one.
func TestHealthHasWallClocks(t *testing.T) { bubble.Test(t, testHealthHasWallClocks) }

func testHealthHasWallClocks(t *testing.T) {
	w := newClusterIn(t, 2031, 2050, 2033)
	var years []int
	for _, h := range w.leader().MembersHealth(w.ctx()) {
		years = append(years, time.Unix(0, int64(h.WallClock)).UTC().Year())
	}
	if !slices.Equal(years, w.years) {
		t.Errorf("the clocks are in %v, want %v", years, w.years)
	}
}
