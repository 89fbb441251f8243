//go:build linux && external

package terraform

import (
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

// script takes the state lock too. Its shell dies of a stop, while OpenTofu still has to save.
const script = "tofu apply -auto-approve; echo deployed"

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

func TestCanceledScriptSavesItsState(t *testing.T) {
	t.Parallel()
	tenTimes(t, func(t *testing.T, p *project) {
		run := p.start(t, "lockd run prod -- sh -c '"+script+"'", halfway)
		require.ElementsMatch(t, []string{"prod", "state"}, p.cluster.Held(t))
		run.Signal(syscall.SIGTERM)
		awaitEnd(t, run)
	})
}

// recipe returns the guide's command for CI.
func (p *project) recipe(t *testing.T) string {
	t.Helper()
	return strings.Replace(fromGuide(t, `lockd run .* bash -c .*`), "tofu", p.program, 1)
}

// This is why the guide needs a recipe.
func TestProviderDiesOfSIGTERM(t *testing.T) {
	t.Parallel()
	withBoth(t, func(t *testing.T, p *project) {
		run := p.start(t, "lockd run prod -- "+p.program+" apply -lock=false -auto-approve", providerBusy)
		run.Signal(syscall.SIGTERM)
		awaitEnd(t, run)
		require.NotContains(t, run.Output(), providerStopped)
		p.wantSavedAndFree(t)
	})
}

func TestRecipeSparesTheProvider(t *testing.T) {
	t.Parallel()
	for _, stop := range []syscall.Signal{syscall.SIGTERM, syscall.SIGINT} {
		t.Run(stop.String(), func(t *testing.T) {
			t.Parallel()
			withBoth(t, func(t *testing.T, p *project) {
				run := p.start(t, p.recipe(t), providerBusy)
				run.Signal(stop)
				awaitEnd(t, run)
				require.Contains(t, run.Output(), providerStopped)
				p.wantSavedAndFree(t)
			})
		})
	}
}

// The recipe's process group must not let the apply outlive its lock.
func TestRecipeEndsWithItsLock(t *testing.T) {
	t.Parallel()
	withBoth(t, func(t *testing.T, p *project) {
		run := p.start(t, p.recipe(t), halfway)
		p.run(t, 0, "lockd revoke --force prod")
		awaitEnd(t, run)
		require.Equal(t, 74, run.Cmd.ProcessState.ExitCode())

		run = p.start(t, p.recipe(t), halfway)
		run.Signal(syscall.SIGKILL)
		awaitEnd(t, run)
		p.run(t, 0, "lockd run --wait 1m prod -- "+p.program+" plan -lock=false")
	})
}
