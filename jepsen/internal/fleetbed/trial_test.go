//go:build linux

package fleetbed

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/test/kit/netns"
)

// recorded returns a trial without processes, whose replicas have reported these states.
func recorded(t *testing.T, journals ...[]history.ReplicaState) *Trial {
	f := &Fleet{options: Options{Scratch: t.TempDir()}}
	for i, states := range journals {
		f.all = append(f.all, &Replica{number: i + 1, host: new(netns.Host), states: states, exited: make(chan struct{})})
	}
	return NewTrial(f, 1, t.Logf)
}

func grants(cluster string, times ...int64) (states []history.ReplicaState) {
	for _, at := range times {
		states = append(states, history.ReplicaState{At: at, Cluster: cluster, Ready: true, Granted: true})
	}
	return states
}

func TestCheck(t *testing.T) {
	for want, trial := range map[string]*Trial{
		"":                 recorded(t, grants("a", 1, 5), grants("a", 2, 6), grants("b", 7, 9)),
		"at the same time": recorded(t, grants("a", 1, 5), grants("b", 4, 9)),
		"and no longer":    recorded(t, append(grants("a", 1), history.ReplicaState{At: 2})),
	} {
		_, err := trial.Check()
		require.NoError(t, err)
		if want == "" {
			assert.Empty(t, trial.Violations)
			continue
		}
		require.Len(t, trial.Violations, 1, want)
		assert.Contains(t, trial.Violations[0], want)
	}
}

func TestLosses(t *testing.T) {
	loss := history.ReplicaState{At: 5, Ready: true, Lost: true}
	for name, c := range map[string]struct {
		journal   []history.ReplicaState
		stoppedAt int64
		want      int
	}{
		"no loss":                      {grants("a", 1, 4), 0, 0},
		"while it runs":                {append(grants("a", 1, 4), loss), 0, 1},
		"reported after a later grant": {append(grants("a", 1, 6), loss), 0, 1},
		"before it is stopped":         {append(grants("a", 1), loss), 6, 1},
		"after it was stopped":         {append(grants("a", 1), loss), 4, 0},
	} {
		trial := recorded(t, c.journal)
		trial.origin, trial.all[0].stoppedAt = 0, c.stoppedAt
		trial.CheckNoLosses()
		assert.Len(t, trial.Violations, c.want, name)
		assert.Equal(t, c.want, trial.ImpactSince(0).Losses, name)
	}
}

// An event must not hide a crash by stopping the replica afterward.
func TestKillAfterCrash(t *testing.T) {
	trial := recorded(t, nil)
	cmd, r := exec.Command("false"), trial.all[0]
	require.Error(t, cmd.Run())
	r.process, r.exit, r.exitedAt = cmd.Process, cmd.ProcessState, 1
	close(r.exited)
	trial.Kill(r, false)
	assert.False(t, r.wasKilled())
	assert.ErrorIs(t, trial.AwaitExit(), errBroken)
}

func TestEventWithoutEffect(t *testing.T) {
	trial := recorded(t)
	e := Event{Name: "nothing", do: func(*Trial) error { return errNoEffect }}
	require.NoError(t, trial.apply(e))
	assert.Len(t, trial.Missed([]Event{e}), 1)
	trial.Run(t.Context(), Plan{Events: []Event{e}})
	assert.NotEmpty(t, trial.Doubts)
}
