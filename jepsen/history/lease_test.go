package history

import (
	"bytes"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A lease is rewritten as it grows, and a killed process can leave a partial line.
func TestLocalLeases(t *testing.T) {
	var file bytes.Buffer
	for _, b := range []LocalLease{{1, 1, 10, 10}, {1, 1, 10, 20}, {2, 2, 30, 30}, {1, 1, 10, 15}, {1, 3, 40, 41}} {
		require.NoError(t, WriteLease(&file, b))
	}
	file.WriteString(`{"client":9,"to`)
	got, err := LoadLeases(&file)
	if want := []LocalLease{{1, 1, 10, 20}, {2, 2, 30, 30}, {1, 3, 40, 41}}; err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %v, %v; want %v", got, err, want)
	}
	for _, bad := range []string{"{\"client\":1\n", "{\"cleint\":1}\n", "\n"} {
		if got, err := LoadLeases(bytes.NewBufferString(bad)); err == nil {
			t.Errorf("%q gives %v", bad, got)
		}
	}
}
