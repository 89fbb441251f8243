//go:build external && linux

package hosts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
)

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
	const (
		beat   = "celery -b $BROKER -A tasks beat --schedule beat-$$"
		worker = "celery -b $BROKER -A tasks worker --without-mingle --without-gossip --concurrency 2 -n $$"
	)
	faster := []edit{{"0 3 * * *", "@every 2s"}, {"crontab(minute=0, hour=3)", "2"}}
	install := func(tr *trial) { installPythonRecipe(tr, "Celery beat", faster) }
	runSchedulers(t, install, row{
		name: "prefork", environment: "schedulers", command: "sh -c '" + beat + " & exec " + worker + "'",
	})
}

// An edit adapts a guide's sample to a trial.
type edit struct{ from, to string }

// installPythonRecipe installs the sample under one of the guide's headings as tasks.py.
func installPythonRecipe(tr *trial, heading string, edits []edit) {
	installPython(tr)
	guide, err := os.ReadFile("../../docs/guide/frameworks.md")
	require.NoError(tr.t, err)
	_, section, _ := strings.Cut(string(guide), "## "+heading+"\n")
	_, sample, _ := strings.Cut(section, "```python\n")
	sample, _, _ = strings.Cut(sample, "```")
	rename := edit{`job("report"`, `job("` + tr.t.Name() + `"`}
	for _, e := range append([]edit{rename}, edits...) {
		require.True(tr.t, strings.Contains(sample, e.from), "the sample for "+heading+" does not contain "+e.from)
		sample = strings.Replace(sample, e.from, e.to, 1)
	}
	require.NoError(tr.t, os.WriteFile(filepath.Join(tr.dir, "tasks.py"), []byte(sample), 0o600))
}
