//go:build external && linux

package runtimes

import (
	"encoding/json"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const (
	linkFrameworks = `ln -s "$TOOLS/node-cron" "$TOOLS/@nestjs" "$TOOLS/@types" "$TOOLS/vitest" node_modules && `
	compileModule  = "tsc --module nodenext --strict --skipLibCheck --types node " +
		"--experimentalDecorators --emitDecoratorMetadata "
)

// recipe returns a row that runs one of the guide's applications, apart from its schedule and its
// job's name. build continues sed's arguments.
func recipe(name, schedule, build, dir string) row {
	adapt := `sed -i -e 's|0 3 \* \* \*|` + schedule + `|' -e "s|'report'|'$LOCK'|" `
	return row{
		name: name, environment: "node-newest", build: linkFrameworks + adapt + build,
		command: "node " + dir + "/main.mjs",
	}
}

func recipes(schedule string) []row {
	return []row{
		recipe("node-cron", schedule, "node-cron/app.mjs", "node-cron"),
		recipe("NestJS", schedule, "nestjs/report.service.mts && "+compileModule+"nestjs/main.mts", "nestjs"),
	}
}

func TestJavaScriptSchedulers(t *testing.T) {
	const (
		schedule = "*/2 * * * * *"
		// A background task cannot reach its grant, so it would not know the slot of a catch-up.
		background = `-e "s|report, {|'./reports.mjs', { startTimeout: 120000,|" -e /catchUp/d node-cron/app.mjs`
	)
	requireInstalled(t, pins{npm: readPins(t)[npm]})
	rows := append(recipes(schedule), recipe("node-cron-background", schedule, background, "node-cron"))
	runSchedulers(t, javascriptInstaller(t), rows...)
}

// TestJavaScriptDeployments starts a replica's successor during a run, and then stops the replica.
// The slot has failed an hour ago, so only their ticks at startup can run it.
func TestJavaScriptDeployments(t *testing.T) {
	const failSlot = `node -e "new (require('lockd').Client)()` +
		`.job(process.env.LOCK, { schedule: '%s' }, () => Promise.reject('no disk'))()"`
	requireInstalled(t, pins{npm: readPins(t)[npm]})
	nodes := servers.StartLockd(t, 1).Nodes
	install := javascriptInstaller(t)
	slot := time.Now().UTC().Add(-time.Hour).Truncate(time.Minute)
	schedule := slot.Format("4 15 * * *")
	for _, r := range recipes(schedule) {
		r.build += " && " + fmt.Sprintf(failSlot, schedule)
		t.Run(r.name, func(t *testing.T) {
			tr := newSchedulerTrial(t, r, nodes)
			tr.env = append(tr.env, "TZ=UTC")
			install(tr.trial)
			tr.order("hang")
			tr.start()
			tr.await("a run hangs", func() bool { return tr.slots.hung != 0 })
			tr.launch()
			tr.await("the successor waits", func() bool {
				var lock struct{ Waiters []any }
				body, err := launcher.Get(t.Context(), strings.Replace(tr.jobURL, "/jobs/", "/locks/", 1))
				return err == nil && json.Unmarshal(body, &lock) == nil && len(lock.Waiters) == 1
			})

			// The journal ends here, because the first replica's scheduler logs the interruption.
			require.NoError(t, syscall.Kill(tr.slots.hung, syscall.SIGTERM))
			kit.WaitFor(t, "the replica exits", func() bool { return !tr.processes[0].Running() })
			kit.WaitFor(t, "its run is stopped, and the successor runs the slot", func() bool {
				tr.readHistory()
				return tr.recorded(slot.UnixMilli(), "stopped") == 1 && tr.recorded(slot.UnixMilli(), "ok") == 1
			})
		})
	}
}

// The guide's unit test passes without a cluster.
func TestNestJSUnitTest(t *testing.T) {
	requireInstalled(t, pins{npm: readPins(t)[npm]})
	tr := newTrial(t, row{environment: "node-newest"}, "LOCKD_ENDPOINTS=127.0.0.1:1")
	javascriptInstaller(t)(tr)
	script := linkFrameworks + compileModule + "nestjs/report.spec.mts && vitest run nestjs/report.spec.mjs"
	out, err := tr.shell(script).CombinedOutput()
	require.NoError(t, err, string(out))
}

func TestNodeCronOutcomes(t *testing.T) {
	requireInstalled(t, pins{npm: readPins(t)[npm]})
	endpoints := "LOCKD_ENDPOINTS=" + servers.StartLockd(t, 1).Nodes.Endpoints()
	tr := newTrial(t, row{environment: "node-newest"}, endpoints)
	javascriptInstaller(t)(tr)
	script := linkFrameworks + compileModule + "node-cron/typed.mts && timeout 10m node node-cron/outcomes.mjs"
	out, err := tr.shell(script).CombinedOutput()
	t.Log(string(out))
	require.NoError(t, err)
}
