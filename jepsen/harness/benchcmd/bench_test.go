package benchcmd

import (
	"context"
	"encoding/json"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/systemtest/leaktest"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// dialler returns a function that opens backends of the same lock machine.
func dialler(t testing.TB) func() (backend.Backend, error) {
	t.Helper()
	b := mem.New()
	t.Cleanup(func() { _ = b.Close() })
	return func() (backend.Backend, error) { return b.Another(), nil }
}

func measure(t *testing.T, p plan) measurement {
	t.Helper()
	b, err := openBench(t.Context(), p, dialler(t))
	if err != nil {
		t.Fatal(err)
	}
	m, err := b.run(t.Context(), time.Now())
	if err != nil {
		t.Error(err)
	}
	if m.Errors > 0 || m.Violation != "" {
		t.Errorf("%d errors (%s), violation %q", m.Errors, m.FirstError, m.Violation)
	}
	return m
}

// The counts match each other and what the clients have done.
func TestBenchCounts(t *testing.T) {
	for _, contended := range []bool{false, true} {
		p := plan{Clients: 6, Streams: 2, Contended: contended, Duration: 100 * time.Millisecond}
		m := measure(t, p)
		for ; m.Row().Cycles == 0 && p.Duration < time.Minute; m = measure(t, p) {
			p.Duration *= 2 // on a busy machine, nobody may have had his turn
		}
		r, sum := m.Row(), uint64(0)
		for _, n := range m.Cycles {
			sum += n
		}
		if r.Clients != 6 || r.Streams != 2 || sum != r.Cycles || sum == 0 || m.Acquire.Count() < sum || r.Seconds < 0.1 {
			t.Errorf("contended %v: %+v, clients did %d", contended, r, sum)
		}
		if r.Cycle.P50 > r.Cycle.P99 || r.Cycle.P99 > r.Cycle.Max {
			t.Errorf("%+v", r)
		}
	}
}

// A bench that is interrupted returns its results so far, and holds nothing any more.
func TestBenchIsEnded(t *testing.T) {
	dial := dialler(t)
	b, err := openBench(t.Context(), plan{Clients: 3, Duration: time.Hour, Prefix: "ended/"}, dial)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go func() {
		for b.Cycle.Count() == 0 {
			time.Sleep(time.Millisecond)
		}
		cancel()
	}()
	m, err := b.run(ctx, time.Now())
	if err != nil {
		t.Error(err)
	}
	if r := m.Row(); r.Cycles == 0 || r.Seconds <= 0 || r.Seconds > 3600 {
		t.Errorf("%+v", r)
	}
	service, _ := dial()
	defer service.Close()
	view, err := service.Inspect(t.Context(), backend.Query{Prefix: "ended/"})
	if err != nil || len(view.Locks) > 0 {
		t.Errorf("left behind: %v, %v", view.Locks, err)
	}
}

// A lock that is held twice is a violation.
func TestCheckerFindsTwoHolders(t *testing.T) {
	client, err := lockapi.New(mem.New(), lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close(t.Context())
	one, err := client.Mutex("a").Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	two, err := client.Mutex("b").Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var broken grantChecker
	if err := broken.enter(one); err != nil {
		t.Error(err)
	}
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
	var whole grantChecker
	if err := whole.enter(one); err != nil {
		t.Error(err)
	}
	whole.leave(one) // its release is under way, and it may still be valid here
	if err := whole.enter(two); err != nil {
		t.Errorf("one after the other: %v", err)
	}
	whole.leave(one) // late
	three, err := client.Mutex("c").Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := whole.enter(three); err == nil {
		t.Error("the release of an earlier grant hides the second holder")
	}
}

// Two workers measure the same as one would.
func TestRunInWorkers(t *testing.T) {
	dial := dialler(t)
	plans, err := (&plan{Clients: 5, Streams: 2, Duration: 500 * time.Millisecond}).Split(2)
	if err != nil {
		t.Fatal(err)
	}
	if plans[0].Clients+plans[1].Clients != 5 || plans[1].First != plans[0].Clients || plans[0].Streams != 1 {
		t.Errorf("%+v", plans)
	}
	var workers []worker
	ended := make(chan error, 2)
	for range plans {
		inRead, in := io.Pipe()
		out, outWrite := io.Pipe()
		workers = append(workers, worker{In: in, Out: out})
		go func() {
			err := work(context.Background(), inRead, outWrite, dial)
			_ = outWrite.Close()
			ended <- err
		}()
	}
	m, err := runInWorkers(t.Context(), plans, workers)
	if err != nil {
		t.Fatal(err)
	}
	for range plans {
		if err := <-ended; err != nil {
			t.Error(err)
		}
	}
	sum := uint64(0)
	for _, n := range m.Cycles {
		sum += n
	}
	if r := m.Row(); r.Clients != 5 || r.Processes != 2 || r.Streams != 2 || r.Cycles != sum || sum == 0 || m.Violation != "" {
		t.Errorf("%+v, clients did %d", r, sum)
	}
}

// The error of a worker that cannot start is returned.
func TestRunInWorkersReportsErrors(t *testing.T) {
	inRead, in := io.Pipe()
	out, outWrite := io.Pipe()
	go func() {
		_ = work(context.Background(), inRead, outWrite, func() (backend.Backend, error) { return nil, lockapi.ErrUnavailable })
		_ = outWrite.Close()
		_ = inRead.Close()
	}()
	_, err := runInWorkers(t.Context(), []plan{{Clients: 1, Duration: time.Second}}, []worker{{In: in, Out: out}})
	if err == nil || !strings.Contains(err.Error(), lockapi.ErrUnavailable.Error()) {
		t.Errorf("%v", err)
	}
}

func TestPlanIsChecked(t *testing.T) {
	for _, p := range []plan{
		{Clients: 0, Duration: time.Second}, {Clients: clientsMax + 1, Duration: time.Second}, {Clients: 1},
		{Clients: 1, Streams: -1, Duration: time.Second}, {Clients: 1, Warmup: -1, Duration: time.Second},
		{Clients: 1, Duration: time.Second, Prefix: strings.Repeat("p", 505)}, {Clients: 1, Duration: time.Second, Prefix: "\xff"},
	} {
		if p.Check() == nil {
			t.Errorf("%+v is taken", p)
		}
	}
	for _, n := range []int{0, processesMax + 1} {
		if _, err := (&plan{Clients: 1, Duration: time.Second}).Split(n); err == nil {
			t.Errorf("%d processes are taken", n)
		}
	}
}

// The error of quantiles is at most 1 %, also after merging and JSON.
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
	if err != nil {
		t.Fatal(err)
	}
	var travelled histogram
	if err := json.Unmarshal(text, &travelled); err != nil {
		t.Fatal(err)
	}
	odd.Merge(&travelled)
	for _, h := range []*histogram{&all, &odd} {
		for p, want := range map[float64]time.Duration{0: time.Microsecond, 0.5: 50 * time.Millisecond, 0.99: 99 * time.Millisecond, 1: 100 * time.Millisecond} {
			if got := h.Quantile(p); got < want-want/100 || got > want+want/100 {
				t.Errorf("quantile %v is %v, not %v", p, got, want)
			}
		}
		if h.Max() != 100*time.Millisecond || h.Count() != 100_000 {
			t.Errorf("%v at most, %d in all", h.Max(), h.Count())
		}
	}
	if json.Unmarshal([]byte(`{"counts":{"999999":1}}`), &travelled) == nil {
		t.Error("a bucket that is not there is taken")
	}
}

// Three microseconds, the cycle of a lock on one machine, are as precise as three milliseconds.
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
		t.Errorf("%v", gap)
	}
}

// Times have three digits and a unit, from a lock in memory to a slow cluster.
func TestThreeDigits(t *testing.T) {
	for ms, want := range map[float64]string{0: "0s", 0.000042: "42ns", 0.003136: "3.14µs", 0.9999: "1ms", 12.345: "12.3ms", 9876.5: "9.88s"} {
		if got := threeDigits(ms); got != want {
			t.Errorf("%v ms: %s, not %s", ms, got, want)
		}
	}
}
