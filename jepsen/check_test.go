package jepsen

import (
	"context"
	"crypto/rand"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/storetest"
)

// readers returns a history of n acquires within length, which fail during the outage at its end.
func readers(n int, length, outage time.Duration) (h history.History) {
	for i := range n {
		at := length / time.Duration(n) * time.Duration(i)
		o := history.Op{
			ID: i, Client: i, Session: uint64(i + 1), Kind: history.Acquire, Call: int64(at), Return: int64(at + 1),
			Wants: []history.LockSpec{{Name: "x", Mode: history.Shared}}, Status: history.OK,
		}
		if at >= length-outage {
			o.Status, o.Code = history.Fail, history.Unavailable
		}
		h = append(h, o)
	}
	return h
}

func TestCheckNeedsEvidence(t *testing.T) {
	const s = time.Second
	violated := readers(100, 15*s, 13*s)
	violated[0].Wants[0].Mode = history.Exclusive
	open := history.Op{
		ID: -1, Client: -1, Session: 1, Kind: history.Open, TTL: int64(20 * s), Return: 1, Status: history.OK,
	}
	for name, c := range map[string]struct {
		h    history.History
		want Verdict
	}{
		"empty":                  {nil, Undecided},
		"invalid":                {history.History{{Kind: history.Store}}, Undecided},
		"no grant":               {readers(3, s, s), Undecided},
		"an early death":         {readers(100, 15*s, 13*s), Undecided},
		"a late death":           {readers(100, time.Hour, 5*time.Minute), Undecided},
		"a violation wins":       {violated, Violated},
		"a stall in a short run": {readers(100, 5*s, 4*s), Pass},
		"a stall in a long run":  {readers(100, 60*s, 15*s), Pass},
		"a long lease":           {append(readers(100, 15*s, 10*s), open), Pass},
		"a lease beyond the run": {append(readers(100, 15*s, 13*s), open), Undecided},
		"an example":             {readers(10, time.Hour, 59*time.Minute), Pass},
	} {
		r := Check(c.h, time.Minute)
		assert.Equal(t, c.want, r.Verdict, name)
		assert.Equal(t, c.want, r.Linearizability, name)
		assert.Equal(t, c.want == Pass, len(r.Findings) == 0, "%s: %q", name, r.Findings)
	}
}

// A dying backend stops responding at some time.
type dying struct {
	backend.Backend
	at time.Time
}

func (d dying) Do(ctx context.Context, c api.Command) (api.Result, error) {
	if time.Now().Before(d.at) {
		time.Sleep(time.Millisecond) // otherwise all calls are simultaneous
		return d.Backend.Do(ctx, c)
	}
	<-ctx.Done()
	return api.Result{}, lockapi.ErrUnknown
}

// Calls that hang until the end leave almost no trace in a history.
func TestRunsNeedEvidence(t *testing.T) {
	const length = 15 * time.Second
	for life, want := range map[time.Duration]Verdict{0: Undecided, 2 * time.Second: Undecided, time.Hour: Pass} {
		synctest.Test(t, func(t *testing.T) {
			open := func(int) (backend.Backend, error) {
				return dying{storetest.Open(t, "mem://"+rand.Text()), time.Now().Add(life)}, nil
			}
			b, err := open(0)
			require.NoError(t, err)
			r := RunLoad(t.Context(), &workload.Load{
				Clients: 4, Time: length, TTL: time.Second, Wait: time.Second / 5, Timeout: time.Minute,
				Names: workload.Names("mutex", ""), RenameEvery: time.Second, Backends: []backend.Backend{b},
			}, LoadOptions{})
			assert.Equal(t, want, r.Verdict, "load, %v: %q", life, r.Findings)

			clock := func() int64 {
				time.Sleep(time.Millisecond) // a holder spins on its clock
				return time.Now().UnixNano()
			}
			r, err = RunEngine(t.Context(), &workload.Engine{
				Clients: 1, FirstClient: 1, Time: length, TTL: time.Second, Name: "x", Work: time.Millisecond,
				Resource: new(workload.Resource), Clock: clock, Open: open,
			})
			require.NoError(t, err)
			assert.Equal(t, want, r.Verdict, "engine, %v: %q", life, r.Findings)
		})
	}
}
