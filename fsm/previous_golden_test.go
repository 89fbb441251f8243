//go:build previous

package fsm

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/golden"
	"github.com/lockd-io/lockd/test/kit/revision"
)

func TestPreviousReleaseLostNoLines(t *testing.T) {
	source, err := revision.PreviousRelease()
	require.NoError(t, err)
	golden.CheckRelease(t, source)
}
