package doctor

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

func TestSlowLookupsAreNoFinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFakeCluster()
		w.resolved = time.Now().Add(15 * time.Second)
		r, err := examine(t.Context(), fakeBackend{w}, func(...string) ([]diagnose.Finding, error) { return nil, nil })
		require.NoError(t, err)
		assert.Empty(t, r.Findings)
		assert.False(t, r.Indirect, r.whyIndirect)
	})
}
