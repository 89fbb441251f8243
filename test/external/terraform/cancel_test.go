//go:build linux && external

package terraform

import (
	"strconv"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	// apply takes the state lock too.
	apply = "tofu apply -auto-approve"
	// script's shell dies of a stop, while OpenTofu still has to save.
	script = apply + "; echo deployed"
)

func tenTimes(t *testing.T, cancel func(*testing.T, *project)) {
	t.Helper()
	for i := range 10 {
		t.Run(strconv.Itoa(i), func(t *testing.T) {
			t.Parallel()
			p := newProject(t, "tofu")
			cancel(t, p)
			p.wantSavedAndFree(t)
		})
	}
}

// stop signals lockd while its apply creates a resource, and waits for the end.
func (p *project) stop(t *testing.T, command string, sig syscall.Signal) {
	t.Helper()
	run := p.start(t, "lockd run prod -- "+command)
	run.Signal(sig)
	run.AwaitText(t, interrupted)
	p.finishCreating(t)
	awaitEnd(t, run)
}

func TestStoppedApplyKeepsItsResource(t *testing.T) {
	t.Parallel()
	tenTimes(t, func(t *testing.T, p *project) { p.stop(t, apply, syscall.SIGTERM) })
}

func TestStoppedScriptKeepsItsResource(t *testing.T) {
	t.Parallel()
	tenTimes(t, func(t *testing.T, p *project) { p.stop(t, "sh -c '"+script+"'", syscall.SIGTERM) })
}

func TestTimedOutApplyKeepsItsResource(t *testing.T) {
	t.Parallel()
	tenTimes(t, func(t *testing.T, p *project) {
		run := p.start(t, "lockd run --max-run 30s prod -- "+apply) // enough to start on a busy host
		run.AwaitText(t, interrupted)
		p.finishCreating(t)
		awaitEnd(t, run)
		require.Equal(t, 124, run.Cmd.ProcessState.ExitCode())
	})
}

func TestEitherSignalSparesTheProvider(t *testing.T) {
	t.Parallel()
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(sig.String(), func(t *testing.T) {
			t.Parallel()
			withBoth(t, func(t *testing.T, p *project) {
				p.stop(t, p.program+" apply -lock=false -auto-approve", sig)
				p.wantSavedAndFree(t)
			})
		})
	}
}

func TestApplyAndProviderEndWithTheirLock(t *testing.T) {
	t.Parallel()
	withBoth(t, func(t *testing.T, p *project) {
		line := "lockd run prod -- " + p.program + " apply -lock=false -auto-approve"
		run := p.start(t, line)
		p.run(t, 0, "lockd revoke --force prod")
		awaitEnd(t, run)
		require.Equal(t, 74, run.Cmd.ProcessState.ExitCode())

		run = p.start(t, line)
		run.Signal(syscall.SIGKILL)
		awaitEnd(t, run)
		p.run(t, 0, "lockd run --wait 1m prod -- "+p.program+" plan -lock=false")
	})
}
