//go:build linux

package suite

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
)

// graceRunMin is the time from which a run must have seen a grace period end in each library.
const graceRunMin = 15 * time.Minute

// outage keeps the cluster down for longer than its clients' leases.
func outage() cluster {
	return cluster{
		clients: slowWork{},
		prepare: func(ctx context.Context, t *trial) error { return t.startRedis(ctx) },
		faults:  []string{"all-kill", "majority-kill", "all-pause", "full-partition"},
		// Between two outages, the work has time to stop, and the next to start.
		pace:      pace{single: true, faultMin: 5 * time.Second, faultMax: 30 * time.Second, pauseMax: 20 * time.Second},
		longHolds: true,
	}
}

// slowWork is a slowWorker for each client library.
type slowWork struct{}

// A slowWorker is a process of the command slowwork, whose work is slow to stop.
type slowWorker struct {
	by, url string
	driver  []string
	*program
}

// hasOutages reports whether it uses the cluster. Only a close stops the work on other backends:
// local:// has no leases, and Redis expires its keys during an outage.
func (w *slowWorker) hasOutages() bool { return strings.HasPrefix(w.url, "lockd://") }

func (slowWork) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	path, err := t.Build(ctx, "jepsen/internal/clients/slowwork")
	if err != nil {
		return nil, err
	}
	goDriver, err := t.Build(ctx, "test/kit/godriver")
	if err != nil {
		return nil, err
	}
	nodes := "lockd://" + t.Rig.Endpoints()
	python := filepath.Join(t.Source("clients"), "python/tests/driver.py")
	javaScript := filepath.Join(t.Source("clients"), "javascript/test/driver.js")
	workers := []*slowWorker{
		{by: "Go", url: nodes, driver: []string{goDriver}},
		{by: "Go, host-local", url: "local://" + filepath.Join(t.Scratch, "locks"), driver: []string{goDriver}},
		{by: "Go, Redis", url: t.redisURL(), driver: []string{goDriver}},
		{by: "Python, threads", url: nodes, driver: []string{"python3", "-B", python}},
		{by: "Python, asyncio", url: nodes, driver: []string{"python3", "-B", python, "--asyncio"}},
		{by: "JavaScript", url: nodes, driver: []string{"node", javaScript}},
	}
	for _, w := range workers {
		args := slices.Concat([]string{path, w.by, w.url}, w.driver)
		if w.program, err = t.startProgram(w.by, t.Rig.Command(context.Background(), args...)); err != nil {
			return nil, err
		}
	}
	return func() (*jepsen.Result, error) { return finishSlowWork(t, workers) }, nil
}

func finishSlowWork(t *trial, workers []*slowWorker) (*jepsen.Result, error) {
	for _, w := range workers {
		w.Signal(os.Interrupt)
	}
	var all []history.Work
	var holds []history.Hold
	for i, w := range workers {
		works, err := w.works()
		if err != nil {
			return nil, err
		}
		w.judge(t, works)
		for _, work := range works {
			holds = append(holds, history.Hold{Client: i, Name: w.by, From: work.From, To: work.To})
		}
		all = append(all, works...)
	}
	result := jepsen.CheckHolds(holds)
	result.Began = hostClockZero()
	text, err := json.Marshal(all)
	if err != nil {
		return nil, err
	}
	return result, os.WriteFile(filepath.Join(t.Dir, "works.json"), text, 0o600)
}

// works waits for the process, and returns its records.
func (w *slowWorker) works() (all []history.Work, err error) {
	records, err := w.wait()
	if err != nil {
		return nil, err
	}
	for lines := json.NewDecoder(records); lines.More(); {
		var work history.Work
		if err := lines.Decode(&work); err != nil {
			return nil, fmt.Errorf("the records of %s: %w", w.by, err)
		}
		all = append(all, work)
	}
	return all, nil
}

func (w *slowWorker) judge(t *trial, works []history.Work) {
	r := checker.LockOutlastsWork(works, w.hasOutages())
	t.Fact("%s: %v: of %d locks, %d outlasted a lease and %d a close, "+
		"the grace period ended %d, and the service expired %d",
		w.by, r.Verdict, len(works), r.AfterLoss, r.AfterClose, r.AfterGrace, r.Expired)
	for _, found := range r.Findings {
		t.Violation("%v", found)
	}
	if r.Verdict == jepsen.Undecided || w.hasOutages() && t.Time >= graceRunMin && r.AfterGrace == 0 {
		t.Doubt("this run tested too little of %s", w.by)
	}
}

// redisPort is free, because the clients' host is a namespace.
const redisPort = "6379"

func (t *trial) redisAddress() string { return net.JoinHostPort(t.Rig.ClientsHost(), redisPort) }
func (t *trial) redisURL() string     { return "redis://" + t.redisAddress() + "/0" }

// startRedis starts a server on the clients' host, and waits until it listens.
func (t *trial) startRedis(ctx context.Context) error {
	server, err := t.startProgram("redis-server", t.Rig.Command(context.Background(), "redis-server",
		"--port", redisPort, "--bind", t.Rig.ClientsHost(), "--protected-mode", "no", "--save", "", "--dir", t.Scratch))
	if err != nil {
		return err
	}
	for server.Running() && wait.For(ctx, nil, 20*time.Millisecond) {
		if conn, err := t.Rig.Dial(ctx, t.redisAddress()); err == nil {
			return conn.Close()
		}
	}
	server.Kill()
	log, _ := os.ReadFile(server.records)
	return fmt.Errorf("redis-server did not start: %s%s", log, &server.Stderr)
}
