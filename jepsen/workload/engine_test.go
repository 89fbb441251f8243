package workload

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/systemtest/require"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// engine returns an Engine with one application, and the beliefs that it passed to OnBelief.
func engine(t *testing.T, r AnyResource) (e *Engine, reported *[]history.Belief) {
	machine := mem.New()
	t.Cleanup(func() { machine.Close() })
	reported = new([]history.Belief)
	return &Engine{
		Seed: 1, Clients: 1, FirstClient: 7, Time: time.Minute, TTL: time.Minute, Name: "resource", Resource: r,
		Clock:    history.HostClock,
		Open:     func(int) (backend.Backend, error) { return machine.Another(), nil },
		OnBelief: func(b history.Belief) error { *reported = append(*reported, b); return nil },
	}, reported
}

// runUntilHeld runs the application until it has held the lock, which can be slow on a busy host.
func runUntilHeld(e *Engine) (beliefs []history.Belief, err error) {
	for ; len(beliefs) == 0 && err == nil; e.Time *= 2 {
		beliefs, err = e.Run(context.Background())
	}
	return beliefs, err
}

// An application that trusts its lease although the resource has seen a higher token is reported
// immediately.
func TestEngineReportsOvertaken(t *testing.T) {
	r := new(Resource)
	_, err := r.Read(ReadRequest{Client: 1, Token: math.MaxUint64})
	require.NoError(t, err)
	e, reported := engine(t, r)
	e.Time = time.Second // returns immediately if the test passes
	beliefs, err := runUntilHeld(e)
	if err == nil || !strings.Contains(err.Error(), "client 7 is sure of the lock") || len(beliefs) != 1 ||
		len(*reported) != 1 {
		t.Fatalf("%d beliefs, reported %d times, %v", len(beliefs), len(*reported), err)
	}
}

// The last OnBelief call for each belief matches what Run returns.
func TestEngineOnBelief(t *testing.T) {
	e, reported := engine(t, new(Resource))
	e.Time = 100 * time.Millisecond
	beliefs, err := runUntilHeld(e)
	require.NoError(t, err)
	last := map[uint64]history.Belief{}
	for _, b := range *reported {
		last[b.Token] = b
	}
	for _, b := range beliefs {
		if last[b.Token] != b || b.From == 0 || b.To < b.From || b.Client != 7 {
			t.Errorf("%v was reported as %v", b, last[b.Token])
		}
	}
	if len(last) != len(beliefs) {
		t.Errorf("%d beliefs, %d were reported", len(beliefs), len(last))
	}
}
