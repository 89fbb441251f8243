//go:build root && long

package suite_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/lockapi/plumbing/fsmbug"
)

const (
	// settleTime is the time without faults at the end of a run.
	settleTime = 3 * time.Second
	// searchMax is the search timeout per group of names. It suffices that some groups show the
	// fault.
	searchMax  = "5s"
	sessionTTL = time.Second
)

// run runs clients for a while and returns the fault's symptom, or "" if there is none.
func (e *experiment) run(t *testing.T, lasts time.Duration) (shows string) {
	t.Helper()
	e.runs++
	finding := ""
	switch {
	case e.paused:
		finding = e.runPaused(t, lasts)
	case e.workload == slewDaemon:
		finding = e.runSlewed(t, lasts)
	case e.language != "":
		finding = e.runLanguage(t, lasts)
	case e.workload == loss:
		finding = e.runLoss(t, lasts)
	case e.workload == background:
		_, finding = e.runTogether(t, lasts, "-background-release", "-only", "^lockapi$")
	case e.only != "":
		_, finding = e.runTogether(t, lasts, "-only", e.only)
	case e.workload == together:
		finding = e.runCaching(t, lasts)
	default:
		c := e.startClients(t, lasts)
		seen := e.injectFaults(t, lasts-settleTime)
		finding = cmp.Or(c.firstFinding(t), seen)
	}
	if finding != "" {
		t.Logf("%v: %.300s", lasts, finding)
		return kindOf(finding)
	}
	for _, said := range e.logs(t) {
		if strings.Contains(said, fsmbug.Err.Error()) {
			return "a node reports a bug"
		}
	}
	if err := e.awaitReady(); err != nil {
		t.Logf("%v: %v\n%s", lasts, err, e.logTails(t))
		return e.whyStopped(t)
	}
	if agreed := e.compareJournals(t); agreed.Verdict == verdict.Violated {
		t.Logf("%v: %v", lasts, agreed.Findings[0])
		return "the nodes' journals differ"
	}
	return ""
}

// runCaching runs the caching clients of the workload "together", and returns the first violation.
func (e *experiment) runCaching(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	trace, finding := e.runTogether(t, lasts, "-only", "cached", "-quiet", quietNames)
	t.Log(cachingOf(trace))
	return finding
}

// runLanguage runs a mutated copy of one language's package, and returns the first violation. Its
// processes contend with Go clients for two locks, so that an expired one usually has a waiter.
func (e *experiment) runLanguage(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	dir := t.TempDir()
	require.NoError(t, e.mutant.CopyScripts("../..", "clients", dir))
	trace, finding := e.runTogether(t, lasts, "-only", e.language+"|^lockapi(, next to.*)?$", "-names", "a",
		"-clients", filepath.Join(dir, "clients"), "-calm", "1s")
	t.Log(languagesOf(trace, e.language))
	return finding
}

// runLoss runs the workload "loss", and returns the first violation of a safety property.
func (e *experiment) runLoss(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	var stdout bytes.Buffer
	cmd := e.togetherCommand(lasts, "-quiet", quietNames)
	cmd.Stdout, cmd.Stderr = &stdout, os.Stderr
	announceLosses(t, e.nodes.(*testbed.Rig), cmd)
	require.NoError(t, cmd.Start())
	e.injectFaults(t, lasts-settleTime)
	require.NoError(t, cmd.Wait())
	trace, err := history.LoadTrace(&stdout)
	require.NoError(t, err)
	return firstViolation(&trace)
}

func (e *experiment) runTogether(t *testing.T, lasts time.Duration, flags ...string) (*history.Trace, string) {
	t.Helper()
	trace := runWithoutFaults(t, e.togetherCommand(lasts, flags...))
	return trace, firstViolation(trace)
}

func (e *experiment) togetherCommand(lasts time.Duration, flags ...string) *exec.Cmd {
	return e.nodes.Command(context.Background(), append([]string{
		e.clients, "-endpoints", e.nodes.Endpoints(), "-lockd", e.lockd, "-time", lasts.String(),
		"-seed", fmt.Sprint(e.seed*100 + e.runs),
	}, flags...)...)
}

func firstViolation(trace *history.Trace) string {
	if found := checker.CrossProtocol(trace, togetherIdleMax); len(found) > 0 {
		return found[0].String()
	}
	return ""
}

// A clientRun is a running `lockd-jepsen`.
type clientRun struct {
	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
}

func (e *experiment) startClients(t *testing.T, lasts time.Duration, more ...string) *clientRun {
	t.Helper()
	timeout := 2 * time.Second
	if e.timeout > 0 {
		timeout = e.timeout
	}
	args := append([]string{e.clients, "test", "--endpoints", e.nodes.Endpoints(), "--workload", e.workload,
		"--seed", fmt.Sprint(e.seed*100 + e.runs), "--time", lasts.String(), "--clients", "12", "--ttl", sessionTTL.String(),
		"--timeout", timeout.String(), "--search-time", searchMax, "--json"}, more...)
	if p := protocolOf(e.workload); p != nil {
		clients := p.command(t, e.nodes.Endpoints(), uint64(e.seed*100+e.runs), lasts)
		args = []string{"sh", "-c", strings.Join(clients, " ") + " | " + e.clients + " judge --search-time " +
			searchMax + " --json -"}
	}
	c := &clientRun{cmd: e.nodes.Command(context.Background(), args...)}
	c.cmd.Stdout, c.cmd.Stderr = &c.stdout, &c.stderr
	require.NoError(t, c.cmd.Start())
	return c
}

// firstFinding waits for the result and returns the first violation, or "" if there is none or the
// clients could not reach a node.
func (c *clientRun) firstFinding(t *testing.T) string {
	t.Helper()
	ended := c.cmd.Wait()
	var got struct {
		Verdict  verdict.Verdict
		Findings []string
	}
	if err := json.Unmarshal(c.stdout.Bytes(), &got); err != nil {
		t.Logf("the clients: %v: %s", ended, c.stderr.String())
		return ""
	}
	if got.Verdict != verdict.Violated {
		return ""
	}
	for _, found := range got.Findings {
		if !strings.Contains(found, " found in ") { // skip search timeouts
			return found
		}
	}
	return got.Findings[0]
}

// injectFaults injects the faults that expose the planted one, and returns the violation that they
// find themselves, if any.
func (e *experiment) injectFaults(t *testing.T, lasts time.Duration) (finding string) {
	t.Helper()
	r, _ := e.nodes.(*testbed.Rig)
	if r == nil {
		return ""
	}
	ctx, done := context.WithTimeout(context.Background(), lasts)
	defer done()
	n := testbed.Nemesis{Rig: r, Faults: faultsMatching(t, e.faults), Seed: uint64(e.seed*100 + e.runs),
		FaultMax: 2 * time.Second, PauseMax: time.Second,
		Log: func(text string) { t.Log(text) }}
	_, err := n.Run(ctx, lasts)
	if errors.Is(err, testbed.ErrNonVoterLeads) {
		return testbed.ErrNonVoterLeads.Error()
	}
	require.NoError(t, err)
	return ""
}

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
		"held the lock with token": "a later holder had a lower token",
		"locks at the same time":   "two clusters granted locks",
		"the fenced resource lost": "a write was lost",
		"two clients hold":         "two holds overlapped",
		"does not increase":        "a token did not increase",
		"is used twice":            "a token was used twice",
		"is not above an earlier":  "a later holder had a lower token",
		"a local acquire of":       "a lost lock was acquired locally",
		"a recall of":              "a recall got no response",
		"is only cached":           "an unused cached lock failed a try",
		"runs again at most":       "a job ran too soon after a success",
		"sees its own release":     "a client saw its own pending release",
		"is orphaned":              "a manual hold outlived its key",
		"is issued twice":          "an ID was issued twice",
		"matches a new one":        "an old request matched a new hold",
		"accepts a stale write":    "a stale write was accepted",
		"never given":              "a session released a grant that it never held",
		"the lock was free":        "a free lock was refused",
		"after all clients exited": "locks outlived their sessions",
		"before it was killed":     "a session expired early",
		"a file is damaged":        "a process finds the log corrupt",
		"state diverged from":      "two processes diverge",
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
func (e *experiment) whyStopped(t *testing.T) string {
	t.Helper()
	for _, said := range e.logs(t) {
		if strings.Contains(said, "storage:") {
			t.Fatal("a node stopped on a storage error: this run proves nothing")
		}
	}
	for _, said := range e.logs(t) {
		if why := regexp.MustCompile(`\b(diverged:|corrupt:|panic:)`).FindString(said); why != "" {
			return "a node stops: " + strings.TrimSuffix(why, ":")
		}
	}
	return "the cluster does not recover"
}

// compareJournals compares the nodes' journals.
func (e *experiment) compareJournals(t *testing.T) checker.Journals {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(e.dir, "*", "journal"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no journals in %s: %v", e.dir, err)
	}
	readers := make(map[string]io.Reader)
	for _, name := range files {
		file, err := os.Open(name)
		require.NoError(t, err)
		defer file.Close()
		readers[name] = file
	}
	agreed, err := checker.CompareJournals(readers)
	require.NoError(t, err)
	return agreed
}
