//go:build linux && external && root

package terraform

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/systemd"
)

// stopUnit runs a script under the shipped job unit with additional settings, stops it once it has
// printed text, and returns its output.
func (p *project) stopUnit(t *testing.T, script, text string, settings ...string) string {
	t.Helper()
	unit := systemd.Start(t).Install(t, systemd.Job, "deploy",
		p.cluster.Binary, "run", "prod", "--", "sh", "-c", script)
	for _, variable := range p.environment { // the manager would replace an inherited PATH
		settings = append(settings, "Environment="+strconv.Quote(variable))
	}
	unit.DropIn(t, append([]string{"[Service]", "WorkingDirectory=" + p.dir}, settings...)...)
	unit.Do(t, "start", "--no-block")
	unit.AwaitOutput(t, text)
	require.ElementsMatch(t, []string{"prod", "state"}, p.cluster.Held(t))
	unit.Do(t, "stop")
	return unit.Output()
}

func TestStoppedUnitSavesItsState(t *testing.T) {
	t.Parallel()
	tenTimes(t, func(t *testing.T, p *project) { p.stopUnit(t, script, halfway) })
}

func TestKillSignalSparesTheProvider(t *testing.T) {
	t.Parallel()
	withBoth(t, func(t *testing.T, p *project) {
		out := p.stopUnit(t, p.program+" apply -auto-approve; exit", providerBusy, fromGuide(t, `KillSignal=\w+`))
		require.Contains(t, out, providerStopped)
		p.wantSavedAndFree(t)
	})
}
