//go:build linux && external && root

package terraform

import (
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/systemd"
)

func TestStoppedUnitKeepsItsResource(t *testing.T) {
	t.Parallel()
	for name, command := range map[string][]string{"plain": strings.Fields(apply), "script": {"sh", "-c", script}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			tenTimes(t, func(t *testing.T, p *project) { p.stopUnit(t, command) })
		})
	}
}

// stopUnit is stop under the shipped job unit.
func (p *project) stopUnit(t *testing.T, command []string) {
	t.Helper()
	command = append([]string{p.cluster.Binary, "run", "prod", "--"}, command...)
	unit := systemd.Start(t).Install(t, systemd.Job, "deploy", command...)
	settings := []string{"[Service]", "WorkingDirectory=" + p.dir}
	for _, variable := range p.environment { // the manager would replace an inherited PATH
		settings = append(settings, "Environment="+strconv.Quote(variable))
	}
	unit.DropIn(t, settings...)
	unit.Do(t, "start", "--no-block")
	kit.WaitFor(t, "the provider creates its resource", func() bool { return p.openPipe(t) })
	unit.Do(t, "stop", "--no-block")
	unit.AwaitOutput(t, interrupted)
	p.finishCreating(t)
	unit.Await(t, "MainPID", "0")
}
