//go:build linux

package testbed

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/servers"
)

func TestGrantAfterLastHeal(t *testing.T) {
	began := time.Now()
	events := []Event{{End: began.Add(20)}, {End: began.Add(10)}}
	for name, c := range map[string]struct {
		op   history.Op
		want verdict.Verdict
	}{
		"after both faults":  {history.Op{Kind: history.Acquire, Status: history.OK, Call: 21, Return: 22}, "pass"},
		"between their ends": {history.Op{Kind: history.Acquire, Status: history.OK, Call: 11, Return: 12}, "undecided"},
		"a late response":    {history.Op{Kind: history.Acquire, Status: history.OK, Call: 5, Return: 22}, "undecided"},
		"a refusal":          {history.Op{Kind: history.Acquire, Status: history.Fail, Call: 21, Return: 22}, "undecided"},
		"no acquire":         {history.Op{Kind: history.Open, Status: history.OK, Call: 21, Return: 22}, "undecided"},
	} {
		trial := Trial{Events: events}
		trial.checkEvidence(history.History{c.op}, began)
		assert.Equal(t, c.want, verdictOf(&trial), name)
	}
}

func verdictOf(trial *Trial) verdict.Verdict {
	switch {
	case len(trial.Violations) > 0:
		return verdict.Violated
	case len(trial.Doubts) > 0:
		return verdict.Undecided
	default:
		return verdict.Pass
	}
}

func newRootlessTrial(t *testing.T, binary string) *Trial {
	t.Helper()
	r, err := NewRootless(t.TempDir(), binary, 3)
	require.NoError(t, err)
	t.Cleanup(func() { assert.NoError(t, r.Close()) })
	return &Trial{Rig: r}
}

func TestRootlessFaults(t *testing.T) {
	trial := newRootlessTrial(t, "lockd")
	_, _, err := trial.Rig.SelectFaults(regexp.MustCompile("power|slow|full-disk|hung|fsync"))
	require.ErrorIs(t, err, ErrNeedsRoot)
	faults, _, err := trial.Rig.SelectFaults(regexp.MustCompile(""))
	require.NoError(t, err)
	assert.GreaterOrEqual(t, len(faults), 30)
}

func TestIsolationMustCauseElection(t *testing.T) {
	kit.Large(t)
	trial := newRootlessTrial(t, servers.Program(t))
	trial.LongHolds = true // there are no clients
	isolate := func(faults ...Fault) verdict.Verdict {
		trial.Recover()
		n := Nemesis{Rig: trial.Rig, rng: rand.New(rand.NewPCG(1, 1))}
		require.NoError(t, n.inject(t.Context(), faults))
		trial.Events = n.events
		trial.checkEvidence(nil, time.Now())
		return verdictOf(trial)
	}
	faults, _, err := trial.Rig.SelectFaults(regexp.MustCompile("leader-partition"))
	require.NoError(t, err)
	require.Equal(t, verdict.Pass, isolate(faults...), trial.Doubts)

	ineffective := faults[0]
	ineffective.begin = func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		return r.Start, r.leaderOrAny(ctx, rng).ID, nil
	}
	// A busy host can cause an election of its own, or delay the recovery from the previous one.
	for range 5 {
		if isolate(ineffective) == "undecided" {
			break
		}
	}
	assert.Contains(t, fmt.Sprint(trial.Doubts), "caused no election")
}

// There are no other clients, so only the fault's own acquire can stall the leader.
func TestGrantsResumeDuringLargePacketLoss(t *testing.T) {
	kit.Large(t)
	trial := newRootlessTrial(t, servers.Program(t))
	trial.LongHolds = true
	trial.Recover()
	faults, _, err := trial.Rig.SelectFaults(regexp.MustCompile("large-packet-loss"))
	require.NoError(t, err)
	n := Nemesis{Rig: trial.Rig, rng: rand.New(rand.NewPCG(1, 1))}
	require.NoError(t, n.inject(t.Context(), faults))
	trial.Events = n.events
	trial.checkEvidence(nil, time.Now())
	require.Equal(t, verdict.Pass, verdictOf(trial), trial.Doubts)
	log, err := os.ReadFile(filepath.Join(trial.Rig.dir, n.events[0].Target, "log"))
	require.NoError(t, err)
	assert.Contains(t, string(log), "making way for another leader")

	require.NoError(t, n.inject(t.Context(), faults))
	assert.Len(t, n.events, 1, "the next leader is still more patient")
}

func TestGrantAfterHealDoesNotExcuseStall(t *testing.T) {
	began := time.Now()
	trial := Trial{Events: []Event{{End: began.Add(10), NoGrant: true}}}
	trial.checkEvidence(history.History{{Kind: history.Acquire, Status: history.OK, Call: 11, Return: 12}}, began)
	assert.Equal(t, verdict.Undecided, verdictOf(&trial))
}

func TestFaultOfDeadNodesIsNone(t *testing.T) {
	trial := newRootlessTrial(t, "lockd") // no node is started
	trial.Rig.AllowRestore()
	faults, _, err := trial.Rig.SelectFaults(regexp.MustCompile(
		"partition|isolation|-loss$|resets|unreachable|connection|response|delay|kill|pause|stop|starvation|blocked"))
	require.NoError(t, err)
	n := Nemesis{Rig: trial.Rig, rng: rand.New(rand.NewPCG(1, 1))}
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // faults still begin, but an isolation does not wait for the nodes to recover
	for _, f := range faults {
		require.NoError(t, n.inject(ctx, []Fault{f}), f.Name)
	}
	assert.Empty(t, n.events)
}

func TestBugInLogIsViolation(t *testing.T) {
	trial := newRootlessTrial(t, "lockd")
	require.NoError(t, os.WriteFile(filepath.Join(trial.Rig.dir, "n2", "log"), []byte(fsmbug.Err.Error()), 0o600))
	trial.CheckLogs()
	assert.Equal(t, verdict.Violated, verdictOf(trial))
}
