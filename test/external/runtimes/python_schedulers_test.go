//go:build external && linux

package runtimes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const celeryWorker = "celery -b $BROKER -A tasks worker --without-mingle --without-gossip --concurrency 2 -n $$"

func TestAPScheduler(t *testing.T) {
	faster := []edit{{"0 3 * * mon-fri", "*/2 * * * * *"}, {`day_of_week="mon-fri", hour=3`, `second="*/2"`}}
	variants := map[string][]edit{
		"blocking": nil,
		// The store loads the function by its name before each run.
		"persistent": {{"scheduler.add_job", `import os
scheduler.add_jobstore("sqlalchemy", url=f"sqlite:///{os.getpid()}.db")
scheduler.add_job`}},
		"asyncio": {
			{"blocking import BlockingScheduler", "asyncio import AsyncIOScheduler, asyncio"},
			{"def report", "async def report"},
			{"BlockingScheduler(", "AsyncIOScheduler(event_loop=(loop := asyncio.new_event_loop()), "},
			{
				"threading.Thread(target=report.catch_up, daemon=True).start()",
				"scheduler.add_job(report.catch_up, misfire_grace_time=None)",
			},
			{"scheduler.start()", "scheduler.start()\nloop.run_forever()"},
		},
	}
	var rows []row
	for name := range variants {
		rows = append(rows, row{name: name, environment: "schedulers", command: "python tasks.py"})
	}
	install := func(tr *trial) { installPythonRecipe(tr, "APScheduler", slices.Concat(faster, variants[tr.name])) }
	runSchedulers(t, install, rows...)
}

func TestCeleryBeat(t *testing.T) {
	const beat = "celery -b $BROKER -A tasks beat --schedule beat-$$"
	faster := []edit{{"0 3 * * *", "@every 2s"}, {"crontab(minute=0, hour=3)", "2"}}
	install := func(tr *trial) { installPythonRecipe(tr, "Celery beat", faster) }
	runSchedulers(t, install, row{
		name: "prefork", environment: "schedulers", command: "sh -c '" + beat + " & exec " + celeryWorker + "'",
	})
}

// openSchedule returns a daily schedule in UTC whose window stays open for at least an hour.
func openSchedule() string { return fmt.Sprintf("0 %d * * *", time.Now().UTC().Add(-time.Hour).Hour()) }

// otherQueue starts the Celery recipe as a worker with -Q mail does.
const otherQueue = `import tasks
tasks.app.amqp.queues.select(["mail"])
tasks.threading = None  # a worker of another queue must start no catch-up
tasks.catch_up()`

// TestPythonRecipesTickAtStartup stops a replica during its run, after its successor has started.
// The successor must run the slot, although no scheduler fires.
func TestPythonRecipesTickAtStartup(t *testing.T) {
	requireInstalled(t, pins{"schedulers": readPins(t)["schedulers"]})
	nodes := servers.StartLockd(t, 1).Nodes
	for _, c := range []struct {
		heading, schedule, command string
		signal                     syscall.Signal
		result                     string
	}{
		{"APScheduler", "0 3 * * mon-fri", "python tasks.py", syscall.SIGTERM, "lost"}, // it has no handler
		{"Celery beat", "0 3 * * *", celeryWorker, syscall.SIGQUIT, "stopped"},         // a cold shutdown
	} {
		t.Run(c.heading, func(t *testing.T) {
			t.Parallel()
			tr := newSchedulerTrial(t, row{environment: "schedulers", command: c.command}, nodes)
			schedule := openSchedule()
			installPythonRecipe(tr.trial, c.heading,
				[]edit{{c.schedule + `", tz="Europe/Berlin`, schedule + `", tz="UTC`}})
			// A scheduler's tick that fails leaves something to catch up with.
			out, err := tr.shell(`python fail_once.py "$LOCK" '` + schedule + "'").CombinedOutput()
			require.NoError(t, err, string(out))
			if c.command == celeryWorker {
				out, err = tr.shell("python -c '" + otherQueue + "'").CombinedOutput()
				require.NoError(t, err, string(out))
			}
			tr.order("hang")
			tr.launch()
			tr.await("the tick at startup runs", func() bool { return tr.slots.hung != 0 })
			slot, old := tr.slots.running, tr.processes[0]
			tr.launch()
			tr.await("the successor waits", func() bool {
				body, _ := launcher.Get(t.Context(), strings.Replace(tr.jobURL, "/jobs/", "/locks/", 1))
				return strings.Contains(string(body), `"waiter_count":1`)
			})
			require.NoError(t, tr.slots.apply(fmt.Sprint("kill ", tr.slots.hung)))
			require.NoError(t, syscall.Kill(old.PID(), c.signal))
			kit.WaitFor(t, "the replica exits", func() bool { return !old.Running() })
			tr.await("the successor runs the slot", func() bool {
				tr.readHistory()
				return tr.recorded(slot, "ok") > 0
			})
			require.Equal(t, 1, tr.recorded(slot, c.result), "got %v, want one run %s", tr.history, c.result)
		})
	}
}

func TestCeleryOutcomes(t *testing.T) {
	requireInstalled(t, pins{"schedulers": readPins(t)["schedulers"]})
	// Each task gets a new process, so that only the cluster can compare their arguments.
	worker := strings.Replace(celeryWorker, "tasks", "celery_outcomes", 1) + " --max-tasks-per-child 1"
	tr := newTrial(t, row{environment: "schedulers", command: worker},
		"LOCKD_ENDPOINTS="+servers.StartLockd(t, 1).Nodes.Endpoints())
	tr.env = append(tr.env, "SCHEDULE="+openSchedule())
	installPython(tr)
	tr.launch()
	out, err := tr.shell("python celery_outcomes.py").CombinedOutput()
	require.NoError(t, err, string(out))
}

// An edit adapts a guide's sample to a trial.
type edit struct{ from, to string }

// installPythonRecipe installs the sample under one of the guide's headings as tasks.py.
func installPythonRecipe(tr *trial, heading string, edits []edit) {
	installPython(tr)
	sample := markdown.Read(tr.t, "../../../docs/guide/frameworks.md").Section(heading).Sample("python")
	rename := edit{`job("report"`, `job("` + tr.t.Name() + `"`}
	for _, e := range append([]edit{rename}, edits...) {
		require.Contains(tr.t, sample, e.from, "the sample for "+heading+" does not contain "+e.from)
		sample = strings.Replace(sample, e.from, e.to, 1)
	}
	require.NoError(tr.t, os.WriteFile(filepath.Join(tr.dir, "tasks.py"), []byte(sample), 0o600))
}
