//go:build external && linux

package hosts

import (
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/testing/servers"
)

const (
	linkFrameworks = `ln -s "$TOOLS/node-cron" "$TOOLS/@nestjs" "$TOOLS/@types" node_modules && `
	compileModule  = "tsc --module nodenext --strict --skipLibCheck --types node --experimentalDecorators "
)

func TestJavaScriptSchedulers(t *testing.T) {
	// The applications are the guide's, apart from their schedule and their job's name.
	const (
		adapt      = linkFrameworks + `sed -i -e 's|0 3 \* \* \*|*/2 * * * * *|' -e "s|'report'|'$LOCK'|" `
		background = `-e "s|writeReport, {|'./reports.mjs', { startTimeout: 120000,|" `
	)
	replica := func(name, build, dir string) row {
		return row{name: name, environment: "node-newest", build: adapt + build, command: "node " + dir + "/main.mjs"}
	}
	requireInstalled(t, pins{npm: readPins(t)[npm]})
	runSchedulers(t, javascriptInstaller(t),
		replica("node-cron", "node-cron/app.mjs", "node-cron"),
		replica("node-cron-background", background+"node-cron/app.mjs", "node-cron"),
		replica("NestJS", "nestjs/report.service.mts && "+compileModule+"nestjs/main.mts", "nestjs"),
	)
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
