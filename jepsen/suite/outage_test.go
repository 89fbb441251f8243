//go:build root

package suite_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/verdict"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// outage is the workload in which the cluster is down for longer than its clients' leases, while
// they run work that is slow to stop.
const outage = "outage"

// graceRunMin is the duration from which a run must have seen a grace period end in each library.
const graceRunMin = 15 * time.Minute

// A slowWorker is a process of the command slowwork.
type slowWorker struct {
	by, url string
	driver  []string

	cmd            *exec.Cmd
	stdout, stderr bytes.Buffer
}

// hasOutages reports whether it uses the cluster. Only a close stops the work on other backends:
// local:// has no leases, and Redis expires its keys during an outage.
func (w *slowWorker) hasOutages() bool { return strings.HasPrefix(w.url, "lockd://") }

func (run *trial) slowWorkers() []*slowWorker {
	const python = "../../clients/python/tests/driver.py"
	cluster, goDriver := "lockd://"+run.Rig.Endpoints(), []string{servers.GoDriver(run.t)}
	return slices.DeleteFunc([]*slowWorker{
		{by: "Go", url: cluster, driver: goDriver},
		{by: "Go, host-local", url: "local://" + run.t.TempDir(), driver: goDriver},
		{by: "Go, Redis", url: redistest.Start(run.t, false).URL(), driver: goDriver},
		{by: "Python, threads", url: cluster, driver: []string{"python3", "-B", python}},
		{by: "Python, asyncio", url: cluster, driver: []string{"python3", "-B", python, "--asyncio"}},
		{by: "JavaScript", url: cluster, driver: []string{"node", "../../clients/javascript/test/driver.js"}},
	}, func(w *slowWorker) bool { return !regexp.MustCompile(*clients).MatchString(w.by) })
}

// startSlowWork is startClients for this workload.
func (run *trial) startSlowWork() func(context.Context) clientResult {
	t := run.t
	program, workers := kit.Build(t, "../internal/clients/slowwork"), run.slowWorkers()
	require.NotEmpty(t, workers, "-clients selects no client")
	began := time.Now()
	for _, w := range workers {
		args := append([]string{program, w.by, w.url}, w.driver...)
		w.cmd = exec.CommandContext(t.Context(), program, args[1:]...)
		if w.hasOutages() {
			w.cmd = run.Rig.Command(t.Context(), args...)
		}
		w.cmd.Stdout, w.cmd.Stderr = &w.stdout, &w.stderr
		w.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // forward Ctrl-C only after recovery
		require.NoError(t, w.cmd.Start())
	}
	return func(context.Context) clientResult {
		for _, w := range workers {
			assert.NoError(t, w.cmd.Process.Signal(os.Interrupt), w.by)
		}
		return run.judgeSlowWork(workers, began)
	}
}

// works waits for the process, and returns its records.
func (run *trial) works(w *slowWorker) (all []history.Work) {
	if err := w.cmd.Wait(); err != nil {
		run.t.Errorf("%s: %v\n%s", w.by, err, &w.stderr)
	}
	for line := range bytes.Lines(w.stdout.Bytes()) {
		var work history.Work
		require.NoError(run.t, json.Unmarshal(line, &work))
		all = append(all, work)
	}
	return all
}

func (run *trial) judgeSlowWork(workers []*slowWorker, began time.Time) clientResult {
	t := run.t
	got, worst := clientResult{Began: began}, verdict.Pass
	var all []history.Work
	var holds history.Trace
	for i, w := range workers {
		works := run.works(w)
		r := checker.LockOutlastsWork(works, w.hasOutages())
		fact := fmt.Sprintf("%s: %v: of %d locks, %d outlasted a lease and %d a close, "+
			"the grace period ended %d, and the service expired %d",
			w.by, r.Verdict, len(works), r.AfterLoss, r.AfterClose, r.AfterGrace, r.Expired)
		t.Log(fact)
		run.page.Facts = append(run.page.Facts, fact)
		for _, found := range r.Findings {
			got.Findings = append(got.Findings, found.String())
			t.Error(found)
		}
		if r.Verdict == verdict.Undecided || w.hasOutages() && *duration >= graceRunMin && r.AfterGrace == 0 {
			t.Errorf("this run tested too little of %s", w.by)
		}
		worst = verdict.Worst(worst, r.Verdict)
		for _, work := range works {
			holds.Attempts = append(holds.Attempts, history.Attempt{Hold: history.Hold{Client: i, Name: w.by, From: work.From, To: work.To}})
		}
		all = append(all, works...)
		got.Expired += r.Expired
	}
	saveFile(t, filepath.Join(run.dir, "works.json"), func(w io.Writer) error { return json.NewEncoder(w).Encode(all) })
	run.page.Holds, run.page.History = true, holdsOf(&holds, began)
	got.Verdict, got.Operations = worst, len(all)
	return got
}
