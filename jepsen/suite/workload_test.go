//go:build linux

package suite

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

func workloadNamed(name string) Workload {
	for _, w := range Workloads() {
		if w.Name == name {
			return w
		}
	}
	panic("suite: no workload " + name)
}

// A bedFunc is a bed whose service is in this process.
type bedFunc func(context.Context, *Run) (*jepsen.Result, error)

func (bedFunc) check(*Options) error { return nil }

func (f bedFunc) run(ctx context.Context, r *Run) (*jepsen.Result, error) { return f(ctx, r) }

func inProcess(t *testing.T, bed bedFunc) Workload { return Workload{Name: t.Name(), bed: bed} }

// requirePass runs a workload with a random seed. It keeps the report of a failure.
func requirePass(ctx context.Context, t *testing.T, w Workload, o Options) *Outcome {
	t.Helper()
	dir, err := os.MkdirTemp("", "lockd-jepsen-")
	require.NoError(t, err)
	o.Seed = rand.Uint64N(1<<53) + 1
	o.Log = func(line string) { t.Log(line) }
	outcome, err := w.Run(ctx, o, dir)
	require.NoError(t, err)
	require.Equal(t, jepsen.Pass, outcome.Verdict, "%v\nreport: %s", outcome, outcome.Report)
	require.NoError(t, os.RemoveAll(dir))
	return outcome
}

func TestRunConcludes(t *testing.T) {
	apart := []history.Hold{{Client: 1, From: 1, To: 2}, {Client: 2, From: 4, To: 5}}
	overlapping := []history.Hold{{Client: 1, From: 1, To: 5}, {Client: 2, From: 4, To: 6}}
	for name, c := range map[string]struct {
		holds            []history.Hold
		doubt, violation bool
		want             jepsen.Verdict
	}{
		"nothing to add":              {apart, false, false, jepsen.Pass},
		"a doubt spoils a pass":       {apart, true, false, jepsen.Undecided},
		"but hides no violation":      {overlapping, true, false, jepsen.Violated},
		"a violation needs no record": {nil, true, true, jepsen.Violated},
	} {
		w := inProcess(t, func(_ context.Context, r *Run) (*jepsen.Result, error) {
			if c.doubt {
				r.Doubt("a doubt")
			}
			if c.violation {
				r.Violation("a violation")
			}
			return jepsen.CheckHolds(c.holds), nil
		})
		outcome, err := w.Run(t.Context(), Options{}, t.TempDir())
		require.NoError(t, err, name)
		assert.Equal(t, c.want, outcome.Verdict, name)
	}
}

func TestRunReportsAndCleansUp(t *testing.T) {
	var scratch string
	w := inProcess(t, func(_ context.Context, r *Run) (*jepsen.Result, error) {
		scratch = r.Scratch
		r.Fault("meteor", "n1", time.Now(), time.Now().Add(time.Second))
		r.NotTried("comets")
		now := history.HostClock()
		result := jepsen.CheckHolds([]history.Hold{{From: now, To: now + int64(time.Second)}})
		result.Began = hostClockZero()
		return result, nil
	})
	o := Options{Time: time.Minute, Seed: 7, Nodes: 5, Only: regexp.MustCompile("a|b"), LogStores: []string{"boltdb"}}
	dir := t.TempDir()
	outcome, err := w.Run(t.Context(), o, dir)
	require.NoError(t, err)
	assert.Equal(t, "lockd-jepsen run --workload "+t.Name()+
		" --seed 7 --time 1m0s --nodes 5 --only 'a|b' --log-store boltdb", outcome.Command)
	page, err := os.ReadFile(outcome.Report)
	require.NoError(t, err)
	for _, want := range []string{"meteor", "comets", "--seed 7"} {
		assert.Contains(t, string(page), want)
	}
	assert.FileExists(t, filepath.Join(dir, "holds.jsonl"))
	assert.NoDirExists(t, scratch)
}

func TestUnmetNeedStartsNothing(t *testing.T) {
	w := inProcess(t, func(context.Context, *Run) (*jepsen.Result, error) { return nil, errors.New("it started") })
	w.Needs = []Need{needProgram("no-such-program")}
	dir := filepath.Join(t.TempDir(), "out")
	_, err := w.Run(t.Context(), Options{}, dir)
	require.ErrorIs(t, err, ErrUnmetNeed)
	assert.ErrorContains(t, err, "make deps")
	assert.NoDirExists(t, dir)
}

func TestSelect(t *testing.T) {
	selected, err := Select("slew", "mutex", "slew/daemon")
	require.NoError(t, err)
	assert.Equal(t, "mutex, slew/daemon, slew/oscillator", namesOf(selected))
	_, err = Select("mutex", "mut")
	assert.ErrorContains(t, err, "must be one of")
}

func TestFullRunHasMinimums(t *testing.T) {
	assert.Equal(t, jepsen.Undecided, CheckFull([]*Outcome{{}}).Verdict)
}

func TestWorkloadsAreValid(t *testing.T) {
	for _, w := range Workloads() {
		assert.NoError(t, w.bed.check(&Options{Time: time.Minute, Nodes: 3}), w.Name)
	}
	assert.ErrorContains(t, cluster{faults: []string{"typo"}}.check(&Options{}), "no fault is called")
}
