//go:build root

package suite_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/report"
	"github.com/lockd-io/lockd/test/kit"
)

// localWorkloads are the workloads that need only a backend.
var localWorkloads = []string{"mutex", "rwlock", "semaphore", "all", "mixed"}

// TestLocal runs processes that share a lock directory, and kills them, stops them and fills their
// disk. Their combined history must be linearizable, with each process holding its locks exactly
// until it is killed. The run time is divided among the workloads.
func TestLocal(t *testing.T) {
	chooseSeed()
	ctx, done := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer done()
	defer failIfInterrupted(ctx, t)
	t.Run("local", func(t *testing.T) {
		binary := filepath.Join(t.TempDir(), "clients")
		buildLocalClients(t, binary)
		var all localFigures
		for i, name := range localWorkloads {
			if ctx.Err() != nil {
				return
			}
			t.Run(name, func(t *testing.T) {
				ext4 := (uint64(i)+*seed)%2 == 0 // alternates with the seed
				l := newLocalTrial(t, binary, name, ext4, *seed)
				l.run(ctx, *duration/time.Duration(len(localWorkloads)))
				figures := l.check()
				all.add(&figures)
			})
		}
		t.Run("cached", func(t *testing.T) { checkLocalCaching(ctx, t, max(*duration/5, localCachingMin)) })
		t.Logf("seed %d: %v", *seed, &all)
		if *enough && ctx.Err() == nil {
			all.checkEnough(t)
		}
	})
}

// localCachingMin is long enough for most runs to pause a process until it loses a cached lock.
const localCachingMin = 12 * time.Second

// checkLocalCaching runs the caching clients of the workload "together" on a lock directory.
func checkLocalCaching(ctx context.Context, t *testing.T, lasts time.Duration) {
	cmd := exec.CommandContext(ctx, kit.Build(t, "../internal/clients/allprotocols"),
		"-dir", filepath.Join(t.TempDir(), "locks"),
		"-quiet", quietNames, "-time", lasts.String(), "-seed", fmt.Sprint(*seed))
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	trace := runWithoutFaults(t, cmd)
	if *reportDir != "" {
		dir := filepath.Join(*reportDir, "local", "cached")
		require.NoError(t, os.MkdirAll(dir, 0o700))
		saveFile(t, filepath.Join(dir, "trace.json"), func(w io.Writer) error { return history.SaveTrace(w, trace) })
	}
	for _, found := range checker.CrossProtocol(trace, togetherIdleMax) {
		t.Error(found)
	}
	caching := cachingOf(trace)
	t.Logf("seed %d: %v", *seed, caching)
	if ctx.Err() == nil {
		caching.checkEnough(t, lasts)
	}
}

// check fails the test on any violation and returns the trial's figures.
func (l *localTrial) check() localFigures {
	findings, got := l.judge()
	for _, f := range findings {
		l.t.Error(f)
	}
	if got.Verdict == verdict.Undecided {
		l.t.Errorf("undecided: %v", got.Findings)
	}
	if l.t.Failed() {
		l.t.Logf("to reproduce: make jepsen ARGS='-seed=%d -duration=%v' WORKLOAD=local/%s", *seed, *duration, l.workload)
		keep(l.t, l.history)
	}
	figures := l.figures(&got)
	l.t.Logf("seed %d: %v: %v", *seed, got.Verdict, &figures)
	if *reportDir != "" {
		l.writeReport(findings, &got, &figures)
	}
	return figures
}

// writeReport writes the history and the HTML report.
func (l *localTrial) writeReport(findings []string, got *checker.Linear, figures *localFigures) {
	dir := filepath.Join(*reportDir, "local", l.workload)
	require.NoError(l.t, os.MkdirAll(dir, 0o700))
	saveFile(l.t, filepath.Join(dir, "history.jsonl"), func(w io.Writer) error { return history.Save(w, l.history) })
	page := report.Page{
		Title: "lockapi/local, " + l.workload, Service: "a directory", Clients: localProcesses * localClients,
		Verdict: got.Verdict, Findings: findings, Figures: figures.list(), Outcomes: make(report.Outcomes),
		History: l.history, Faults: l.faults, Linearizability: got.Verdict,
	}
	for i := range l.history {
		o := &l.history[i]
		page.Outcomes[fmt.Sprintf("%s %s", o.Kind, cmp.Or(o.Code, string(o.Status)))]++
	}
	saveFile(l.t, filepath.Join(dir, "report.html"), page.Write)
}
