package workload

import (
	"context"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

// engine returns an Engine with one application, and the leases that it passed to OnHold.
func engine(t *testing.T, r AnyResource) (e *Engine, reported *[]history.Hold) {
	machine := mem.New()
	t.Cleanup(func() { machine.Close() })
	reported = new([]history.Hold)
	return &Engine{
		Seed: 1, Clients: 1, FirstClient: 7, Time: time.Minute, TTL: time.Minute, Name: "resource", Resource: r,
		Clock:  history.HostClock,
		Open:   func(int) (backend.Backend, error) { return machine.Another(), nil },
		OnHold: func(b history.Hold) error { *reported = append(*reported, b); return nil },
	}, reported
}

// runUntilHeld runs the application until it has held the lock, which can be slow on a busy host.
func runUntilHeld(e *Engine) (leases []history.Hold, err error) {
	for ; len(leases) == 0 && err == nil; e.Time *= 2 {
		leases, err = e.Run(context.Background())
	}
	return leases, err
}

// An application that trusts its lease although the resource has seen a higher token is reported
// immediately.
func TestEngineReportsOvertaken(t *testing.T) {
	r := new(Resource)
	_, err := r.Read(ReadRequest{Client: 1, Token: math.MaxUint64})
	require.NoError(t, err)
	e, reported := engine(t, r)
	e.Time = time.Second // returns immediately if the test passes
	leases, err := runUntilHeld(e)
	if err == nil || !strings.Contains(err.Error(), "client 7 is sure of the lock") || len(leases) != 1 ||
		len(*reported) != 1 {
		t.Fatalf("%d leases, reported %d times, %v", len(leases), len(*reported), err)
	}
}

// The last OnHold call for each lease matches what Run returns.
func TestEngineOnLease(t *testing.T) {
	e, reported := engine(t, new(Resource))
	e.Time = 100 * time.Millisecond
	leases, err := runUntilHeld(e)
	require.NoError(t, err)
	last := map[uint64]history.Hold{}
	for _, b := range *reported {
		last[b.Token] = b
	}
	for _, b := range leases {
		if last[b.Token] != b || b.From == 0 || b.To < b.From || b.Client != 7 {
			t.Errorf("%v was reported as %v", b, last[b.Token])
		}
	}
	if len(last) != len(leases) {
		t.Errorf("%d leases, %d were reported", len(leases), len(last))
	}
}
