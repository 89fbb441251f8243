package history

import (
	"bytes"
	"slices"
	"testing"

	"github.com/lockd-io/lockd/jepsen/systemtest/require"
)

// A belief is rewritten as it grows, and a killed process can leave a partial line.
func TestBeliefs(t *testing.T) {
	var file bytes.Buffer
	for _, b := range []Belief{{1, 1, 10, 10}, {1, 1, 10, 20}, {2, 2, 30, 30}, {1, 1, 10, 15}, {1, 3, 40, 41}} {
		require.NoError(t, WriteBelief(&file, b))
	}
	file.WriteString(`{"client":9,"to`)
	got, err := LoadBeliefs(&file)
	if want := []Belief{{1, 1, 10, 20}, {2, 2, 30, 30}, {1, 3, 40, 41}}; err != nil || !slices.Equal(got, want) {
		t.Fatalf("%v, %v", got, err)
	}
	for _, bad := range []string{"{\"client\":1\n", "{\"cleint\":1}\n", "\n"} {
		if got, err := LoadBeliefs(bytes.NewBufferString(bad)); err == nil {
			t.Errorf("%q gives %v", bad, got)
		}
	}
}
