//go:build root && long

package suite

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

// settleTime is the time without faults at the end of a run.
const settleTime = 3 * time.Second

// experiment runs the fault's workload with these programs, reduced to the faults and clients that
// expose it. It returns the symptom, or "" if there is none.
func (p *plantedFault) experiment(t *testing.T, replace programs, seed int, lasts time.Duration) (shows string) {
	t.Helper()
	o := Options{Time: lasts, Seed: uint64(seed), Nodes: 3, Lockd: replace["cmd/lockd"], Replace: replace}
	w := workloadNamed(p.workload)
	c := w.bed.(cluster)
	if p.faults == "" {
		c.disturb = func(ctx context.Context, t *trial) { wait.For(ctx, nil, t.Time) }
		c.quiet = time.Nanosecond
	} else {
		o.Only = regexp.MustCompile(p.faults)
		o.Time -= settleTime
		c.pace = pace{faultMax: 2 * time.Second, pauseMax: time.Second}
		c.quiet = settleTime
	}
	if clients, ok := c.clients.(traced); ok && p.only != "" {
		clients.only = p.only
		if p.language != "" || clients.clock != "" { // with few locks, an expired one usually has a waiter
			clients.flags = append(clients.flags, "-names", "a")
		}
		if p.language != "" && clients.clock == "" { // a slewed clock needs time to drift
			clients.flags = append(clients.flags, "-calm", "1s")
		}
		c.clients = clients
	}
	if _, ok := c.clients.(slowWork); ok { // one outage, for the rest of the run, outlasts the leases
		c.clients = slowWork{onlyRevokes: true}
		c.pace = pace{single: true, faultMin: lasts, faultMax: lasts, pauseMax: 4 * time.Second}
		o.Time = lasts
	}
	if p.timeout > 0 {
		c.clients = hasty{p.workload, p.timeout}
		c.disturb = func(context.Context, *trial) {} // they run when they are to finish
	}
	w.bed = c
	return symptom(t, w, o)
}

// hasty is clients that often time out. They run in lockd-jepsen test, which unlike this process
// can have a planted fault. Their timeout doubles until they get locks, as a busy host is slow.
type hasty struct {
	workload string
	timeout  time.Duration
}

func (c hasty) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	path, err := t.Build(ctx, "cmd/lockd-jepsen")
	return func() (*jepsen.Result, error) {
		for timeout := c.timeout; ; timeout *= 2 {
			cmd := t.Rig.Command(ctx, path, "test", "--endpoints", t.Rig.Endpoints(), "--workload", c.workload,
				"--seed", fmt.Sprint(t.Seed), "--time", t.Time.String(), "--clients", "12", "--timeout", timeout.String(),
				"--search-time", t.searchLimit().String(), "--json")
			out, _ := cmd.Output() // a violation is an error too
			result := new(jepsen.Result)
			err := json.Unmarshal(out, result)
			if err != nil || result.Verdict == jepsen.Violated || result.Outcomes["acquire ok"] >= 10 || timeout > time.Second {
				return result, err
			}
		}
	}, err
}

// symptom runs a workload, and returns how a planted fault has shown, or "" if none has. That is a
// violation, or a cluster that does not recover.
func symptom(t *testing.T, w Workload, o Options) (shows string) {
	t.Helper()
	o.searchTime = 5 * time.Second // it suffices that some groups of names show the fault
	dir := t.TempDir()
	outcome, err := w.Run(t.Context(), o, dir)
	require.NoError(t, err)
	findings := slices.DeleteFunc(outcome.Findings, isSearchTimeout)
	t.Logf("%v: %s: %.600q", o.Time, outcome.Verdict, findings)
	if outcome.Verdict == jepsen.Violated {
		return kindOf(findings[0])
	}
	for _, finding := range findings {
		switch {
		case strings.Contains(finding, "did not recover"):
			return whyStopped(t, dir)
		case strings.Contains(finding, "could not be injected"), strings.HasPrefix(finding, "the clients"):
			t.Fatalf("this run proves nothing: %s", finding)
		}
	}
	return ""
}

func isSearchTimeout(finding string) bool { return strings.Contains(finding, " found in ") }

// findingKinds maps a fragment of a finding to its description in the table.
func findingKinds() map[string]string {
	return map[string]string{
		"no order of":              "no order",
		". Yet client":             "no order",
		"but its later":            "a session was used after its end",
		"of its TTL left":          "a session expired early",
		"was overtaken by":         "a waiter was overtaken",
		"is impossible:":           "a response is impossible at its position",
		"returned before":          "positions disagree with the clock",
		"two different responses":  "one command had two responses",
		"was sure of the lock":     "two local leases overlapped",
		"is sure of the lock":      "a local lease outlasted its lock",
		" later, with token":       "a later holder had a lower token",
		"locks at the same time":   "two clusters granted locks",
		"the fenced resource lost": "a write was lost",
		"two clients hold":         "two holds overlapped",
		"revived after its revoke": "a revoked grant was revived",
		"does not increase":        "a token did not increase",
		"is used twice":            "a token was used twice",
		"is not above an earlier":  "a later holder had a lower token",
		"runs again for slot":      "a job ran twice for one slot",
		"runs again at most":       "a job ran too soon after a success",
		"sees its own release":     "a client saw its own pending release",
		"is orphaned":              "a manual hold outlived its key",
		"is issued twice":          "an ID was issued twice",
		"matches a new one":        "an old request matched a new hold",
		"accepts a stale write":    "a stale write was accepted",
		"never given":              "a session released a grant that it never held",
		"the lock was free":        "a free lock was refused",
		"after all clients exited": "locks outlived their sessions",
		"was left behind":          "a lock was left behind",
		"before it was killed":     "a session expired early",
		"a file is damaged":        "a process finds the log corrupt",
		"state diverged from":      "two processes diverge",
		"the nodes' states differ": "the nodes' journals differ",
		"a non-voter leads":        "a non-voter leads",
		"panic: ":                  "a process panics",
		"got no response for":      "a call hangs",
		"did not exit":             "a process does not exit",
		fsmbug.Err.Error():         "a node reports a bug",
	}
}

func kindOf(finding string) string {
	for text, kind := range findingKinds() {
		if strings.Contains(finding, text) {
			return kind
		}
	}
	return finding
}

// whyStopped returns the reason that the nodes did not recover. It fails the test if a disk was too
// slow, which is unrelated to the planted fault.
func whyStopped(t *testing.T, dir string) string {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "log"))
	require.NoError(t, err)
	var logs []byte
	for _, file := range files {
		log, err := os.ReadFile(file)
		require.NoError(t, err)
		logs = append(logs, log...)
	}
	if strings.Contains(string(logs), "storage:") {
		t.Fatal("a node stopped on a storage error: this run proves nothing")
	}
	if why := regexp.MustCompile(`\b(diverged|corrupt|panic):`).FindSubmatch(logs); why != nil {
		return "a node stops: " + string(why[1])
	}
	return "the cluster does not recover"
}
