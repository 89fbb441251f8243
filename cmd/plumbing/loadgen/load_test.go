package loadgen

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// memBackends returns a function that opens backends sharing one state machine.
func memBackends(t testing.TB) func() (backend.Backend, error) {
	t.Helper()
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	return func() (backend.Backend, error) { return b.Another(), nil }
}

// A slowBackend takes a millisecond for each command, so that virtual time passes under load.
type slowBackend struct{ backend.Backend }

func (b slowBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	time.Sleep(time.Millisecond)
	return b.Backend.Do(ctx, c)
}

func slowBackends(t *testing.T) func() (backend.Backend, error) {
	dial := memBackends(t)
	return func() (backend.Backend, error) {
		b, err := dial()
		return slowBackend{b}, err
	}
}

func measure(t *testing.T, p Plan) Result {
	t.Helper()
	b, err := Open(t.Context(), p, Backend(slowBackends(t)))
	require.NoError(t, err)
	m, err := b.Run(t.Context(), time.Now())
	assert.NoError(t, err)
	if m.Errors > 0 || m.Violation != "" {
		t.Errorf("%d errors (%s), violation %q", m.Errors, m.FirstError, m.Violation)
	}
	return m
}

// The counts are consistent with each other and with the clients' own.
func TestRunCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, contended := range []bool{false, true} {
			p := Plan{Clients: 6, Streams: 2, Contended: contended, Duration: 100 * time.Millisecond}
			m := measure(t, p)
			r, sum := m.Summary(), uint64(0)
			for _, n := range m.Cycles {
				sum += n
			}
			if r.Clients != 6 || r.Streams != 2 || sum != r.Cycles || sum == 0 || m.Acquire.Count() < sum || r.Seconds < 0.1 {
				t.Errorf("contended %v: %+v, clients did %d", contended, r, sum)
			}
			if r.Cycle.P50 > r.Cycle.P99 || r.Cycle.P99 > r.Cycle.Max {
				t.Errorf("got %+v; want increasing percentiles", r)
			}
		}
	})
}

// An interrupted run returns its results so far and leaves no lock held.
func TestRunInterrupted(t *testing.T) {
	dial := memBackends(t)
	b, err := Open(t.Context(), Plan{Clients: 3, Duration: time.Hour, Prefix: "ended/"}, Backend(dial))
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for b.Cycle.Count() == 0 {
			time.Sleep(time.Millisecond)
		}
		cancel()
	}()
	m, err := b.Run(ctx, time.Now())
	assert.NoError(t, err)
	if r := m.Summary(); r.Cycles == 0 || r.Seconds <= 0 || r.Seconds > 3600 {
		t.Errorf("got %+v; want some cycles, and a plausible time", r)
	}
	service, _ := dial()
	defer service.Close()
	view, err := service.Inspect(t.Context(), backend.Query{Prefix: "ended/"})
	if err != nil || len(view.Locks) > 0 {
		t.Errorf("left behind: %v, %v", view.Locks, err)
	}
}

// Two valid grants of one name, or a token that does not increase, are violations.
func TestCheckerFindsTwoHolders(t *testing.T) {
	valid := ReleaseFunc(nil)
	one, two, three := &Grant{1, valid}, &Grant{2, valid}, &Grant{3, valid}
	var broken grantChecker
	assert.NoError(t, broken.enter(one))
	if err := broken.enter(two); err == nil || !strings.Contains(err.Error(), "held twice") {
		t.Errorf("two valid grants: %v", err)
	}
	if err := broken.enter(one); err == nil || !strings.Contains(err.Error(), "after token") {
		t.Errorf("a lower token: %v", err)
	}
	broken.leave(one)
	broken.leave(two)
	if err := broken.enter(two); err == nil || !strings.Contains(err.Error(), "after token") {
		t.Errorf("the same token again: %v", err)
	}
	var sound grantChecker
	assert.NoError(t, sound.enter(one))
	sound.leave(one) // its release is in flight, so it can still be valid here
	assert.NoError(t, sound.enter(two), "sequential grants")
	sound.leave(one) // late
	if err := sound.enter(three); err == nil {
		t.Error("the release of an earlier grant hides the second holder")
	}
}

// Two workers measure the same as one would.
func TestRunInWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dial := slowBackends(t)
		plans, err := (&Plan{Clients: 5, Streams: 2, Duration: 500 * time.Millisecond}).Split(2)
		require.NoError(t, err)
		if plans[0].Clients+plans[1].Clients != 5 || plans[1].First != plans[0].Clients || plans[0].Streams != 1 {
			t.Errorf("got %+v; want the five clients divided between the workers", plans)
		}
		var workers []Worker
		ended := make(chan error, 2)
		for range plans {
			inRead, in := io.Pipe()
			out, outWrite := io.Pipe()
			workers = append(workers, Worker{In: in, Out: out})
			go func() {
				err := Work(context.Background(), inRead, outWrite, Backend(dial))
				_ = outWrite.Close()
				ended <- err
			}()
		}
		m, err := RunInWorkers(t.Context(), plans, workers)
		require.NoError(t, err)
		for range plans {
			assert.NoError(t, <-ended)
		}
		sum := uint64(0)
		for _, n := range m.Cycles {
			sum += n
		}
		if r := m.Summary(); r.Clients != 5 || r.Processes != 2 || r.Streams != 2 || r.Cycles != sum || sum == 0 ||
			m.Violation != "" {
			t.Errorf("%+v, clients did %d", r, sum)
		}
	})
}

// The error of a worker that cannot start is returned.
func TestRunInWorkersReportsErrors(t *testing.T) {
	inRead, in := io.Pipe()
	out, outWrite := io.Pipe()
	go func() {
		_ = Work(context.Background(), inRead, outWrite,
			Backend(func() (backend.Backend, error) { return nil, lockapi.ErrUnavailable }))
		_ = outWrite.Close()
		_ = inRead.Close()
	}()
	_, err := RunInWorkers(t.Context(), []Plan{{Clients: 1, Duration: time.Second}}, []Worker{{In: in, Out: out}})
	if err == nil || !strings.Contains(err.Error(), lockapi.ErrUnavailable.Error()) {
		t.Errorf("got %v; want the worker's ErrUnavailable", err)
	}
}

func TestPlanIsChecked(t *testing.T) {
	for _, p := range []Plan{
		{Clients: 0, Duration: time.Second}, {Clients: clientsMax + 1, Duration: time.Second}, {Clients: 1},
		{Clients: 1, Streams: -1, Duration: time.Second}, {Clients: 1, Warmup: -1, Duration: time.Second},
		{Clients: 1, Duration: time.Second, Prefix: strings.Repeat("p", 505)},
		{Clients: 1, Duration: time.Second, Prefix: "\xff"},
	} {
		if p.Check() == nil {
			t.Errorf("%+v is accepted", p)
		}
	}
	for _, n := range []int{0, processesMax + 1} {
		if _, err := (&Plan{Clients: 1, Duration: time.Second}).Split(n); err == nil {
			t.Errorf("%d processes are accepted", n)
		}
	}
}

// Quantiles are accurate to 1%, even after merging and a JSON round trip.
func TestHistogram(t *testing.T) {
	var odd, even, all histogram
	for i := 1; i <= 100_000; i++ {
		d := time.Duration(i) * time.Microsecond
		all.Record(d)
		if i%2 == 0 {
			even.Record(d)
		} else {
			odd.Record(d)
		}
	}
	text, err := json.Marshal(&even)
	require.NoError(t, err)
	var decoded histogram
	require.NoError(t, json.Unmarshal(text, &decoded))
	odd.Merge(&decoded)
	for _, h := range []*histogram{&all, &odd} {
		for p, want := range map[float64]time.Duration{
			0: time.Microsecond, 0.5: 50 * time.Millisecond, 0.99: 99 * time.Millisecond, 1: 100 * time.Millisecond,
		} {
			if got := h.Quantile(p); got < want-want/100 || got > want+want/100 {
				t.Errorf("quantile %v is %v, not %v", p, got, want)
			}
		}
		if h.Max() != 100*time.Millisecond || h.Count() != 100_000 {
			t.Errorf("%v at most, %d in all", h.Max(), h.Count())
		}
	}
	if json.Unmarshal([]byte(`{"counts":{"999999":1}}`), &decoded) == nil {
		t.Error("a bucket that does not exist is accepted")
	}
}

// Microseconds, the scale of host-local locks, are as precise as milliseconds.
func TestHistogramOfMicroseconds(t *testing.T) {
	var h histogram
	for ns := range 6000 {
		h.Record(time.Duration(ns))
	}
	for p, want := range map[float64]float64{0.01: 60, 0.5: 3000, 0.99: 5940} {
		if got := float64(h.Quantile(p)); got < want*0.99 || got > want*1.01 {
			t.Errorf("quantile %v is %v ns, not %v", p, got, want)
		}
	}
}

func TestLongestGap(t *testing.T) {
	a, b := newTimeline(time.Second), newTimeline(time.Second)
	for _, ms := range []int{0, 100, 999, 1500} {
		a.mark(time.Duration(ms) * time.Millisecond)
	}
	b.mark(500*time.Millisecond + 3)
	a.mark(-1)
	a.merge(b)
	if gap := a.longestGap(time.Second); gap != 498*time.Millisecond {
		t.Errorf("got %v; want %v", gap, 498*time.Millisecond)
	}
}
