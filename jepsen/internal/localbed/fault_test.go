//go:build linux

package localbed

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestFaultOfDeadProcess(t *testing.T) {
	trial := &Trial{Program: "false", Histories: t.TempDir(), random: rand.New(rand.NewPCG(1, 1))}
	defer trial.killRest()
	require.NoError(t, trial.start(0))
	<-trial.running[0].exited
	require.NoError(t, trial.pause(0))
	require.NoError(t, trial.replace(0))
	assert.Empty(t, trial.Injected)
	assert.Equal(t, []string{"process 1: exit status 1: "}, trial.Violations)
}
