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

// graceRunMin is the time from which a run must have seen, in each library, a grace period end a
// leader's term, and another work's lock outlast one.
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

// goDriver is the program that runs the Go client's work.
const goDriver = "test/kit/godriver"

// slowWork is a slowWorker for each client library.
type slowWork struct {
	onlyRevokes bool // run no work but that whose grant is revoked
}

// A slowWorker is the processes of the command slowwork for one library. The work of one is slow to
// stop. If the library has outages, the grants of a second one are revoked.
type slowWorker struct {
	by, url  string
	driver   []string
	programs []*program
}

// hasOutages reports whether it uses the cluster. Only a close stops the work on other backends:
// local:// has no leases, and Redis expires its keys during an outage.
func (w *slowWorker) hasOutages() bool { return strings.HasPrefix(w.url, "lockd://") }

func (c slowWork) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	path, err := t.Build(ctx, "jepsen/internal/clients/slowwork")
	if err != nil {
		return nil, err
	}
	driver, err := t.Build(ctx, goDriver)
	if err != nil {
		return nil, err
	}
	nodes := "lockd://" + t.Rig.Endpoints()
	python := filepath.Join(t.Source("clients"), "python/tests/driver.py")
	javaScript := filepath.Join(t.Source("clients"), "javascript/test/driver.js")
	workers := []*slowWorker{
		{by: "Go", url: nodes, driver: []string{driver}},
		{by: "Go, host-local", url: "local://" + filepath.Join(t.Scratch, "locks"), driver: []string{driver}},
		{by: "Go, Redis", url: t.redisURL(), driver: []string{driver}},
		{by: "Python, threads", url: nodes, driver: []string{"python3", "-B", python}},
		{by: "Python, asyncio", url: nodes, driver: []string{"python3", "-B", python, "--asyncio"}},
		{by: "JavaScript", url: nodes, driver: []string{"node", javaScript}},
	}
	for _, w := range workers {
		for _, revokes := range []bool{false, true} {
			if revokes && !w.hasOutages() || !revokes && c.onlyRevokes {
				continue
			}
			args := slices.Concat([]string{path, fmt.Sprint("-revoke=", revokes), w.by, w.url}, w.driver)
			p, err := t.startProgram(w.by, t.Rig.Command(context.Background(), args...))
			if err != nil {
				return nil, err
			}
			w.programs = append(w.programs, p)
		}
	}
	return func() (*jepsen.Result, error) { return finishSlowWork(t, workers) }, nil
}

func finishSlowWork(t *trial, workers []*slowWorker) (*jepsen.Result, error) {
	for _, w := range workers {
		for _, p := range w.programs {
			p.Signal(os.Interrupt)
		}
	}
	var all []history.Work
	var holds []history.Hold
	clients := make(map[string]int)
	for _, w := range workers {
		works, err := w.works()
		if err != nil {
			return nil, err
		}
		w.judge(t, works)
		for _, work := range works {
			if clients[work.By] == 0 {
				clients[work.By] = len(clients) + 1
			}
			holds = append(holds, history.Hold{Client: clients[work.By], Name: work.By, From: work.From, To: work.To})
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

// works waits for the processes, and returns their records.
func (w *slowWorker) works() (all []history.Work, err error) {
	for _, p := range w.programs {
		records, err := p.wait()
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
	}
	return all, nil
}

func (w *slowWorker) judge(t *trial, works []history.Work) {
	r := checker.LockOutlastsWork(works, w.hasOutages())
	t.Fact("%s: %v: of %d locks, %d outlasted a lease, %d a close and %d a grace period; %d were revived, "+
		"and %d stayed lost after a revoke; the client resigned for %d, and the service expired %d",
		w.by, r.Verdict, len(works), r.AfterLoss, r.AfterClose, r.Retained, r.Revived, r.StayedLost, r.Resigned, r.Expired)
	for _, found := range r.Findings {
		t.Violation("%v", found)
	}
	if r.Verdict == jepsen.Undecided || w.hasOutages() && t.Time >= graceRunMin && min(r.Resigned, r.Retained) == 0 {
		t.Doubt("this run tested too little of %s", w.by)
	}
}

// redisPort is free, because the clients' host is a namespace.
const redisPort = "6379"

func (t *trial) redisAddress() string { return net.JoinHostPort(t.Rig.ClientsHost(), redisPort) }
func (t *trial) redisURL() string     { return "redis://" + t.redisAddress() + "/0?ephemeral=true" }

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
