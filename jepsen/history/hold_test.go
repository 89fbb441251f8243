package history

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// A hold is rewritten as it grows, and a killed process can leave a partial line.
func TestHolds(t *testing.T) {
	var file bytes.Buffer
	for _, h := range []Hold{
		{1, "x", 1, 10, 10}, {1, "x", 1, 10, 20}, {2, "x", 2, 30, 30}, {1, "x", 1, 10, 15}, {1, "y", 1, 40, 41},
		{3, "z", 0, 50, 51}, {3, "z", 0, 50, 52}, {3, "z", 0, 60, 61},
	} {
		require.NoError(t, WriteHold(&file, h))
	}
	file.WriteString(`{"client":9,"to`)
	got, err := LoadHolds(&file)
	require.NoError(t, err)
	assert.Equal(t, []Hold{
		{1, "x", 1, 10, 20}, {2, "x", 2, 30, 30}, {1, "y", 1, 40, 41}, {3, "z", 0, 50, 52}, {3, "z", 0, 60, 61},
	}, got)
	for _, bad := range []string{"{\"client\":1\n", "{\"cleint\":1}\n", "\n"} {
		if got, err := LoadHolds(bytes.NewBufferString(bad)); err == nil {
			t.Errorf("%q gives %v", bad, got)
		}
	}
}
