package history

import (
	"bytes"
	"strings"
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
	got, err := LoadHolds(CompleteLines(file.Bytes()))
	require.NoError(t, err)
	assert.Equal(t, []Hold{
		{1, "x", 1, 10, 20}, {2, "x", 2, 30, 30}, {1, "y", 1, 40, 41}, {3, "z", 0, 50, 52}, {3, "z", 0, 60, 61},
	}, got)
}

// Each of these lines could hide an overlap.
func TestMalformedHolds(t *testing.T) {
	for line, want := range map[string]string{
		`{"client":2,"from":1,"to`:                "truncated",
		`{"cleint":2,"from":1,"to":2}`:            "unknown field",
		`{"from":1,"to":2}`:                       `needs "client"`,
		`{"client":2,"from":1}`:                   `needs "client", "from" and "to"`,
		`{"client":2,"from":2,"to":1}`:            "from 2 to 1",
		`{"client":2,"Client":1,"from":1,"to":2}`: `"client" appears twice`,
		`null`: `needs "client"`,
	} {
		_, err := LoadHolds(strings.NewReader(`{"client":1,"from":1,"to":2}` + "\n" + line))
		require.ErrorContains(t, err, "line 2: ")
		require.ErrorContains(t, err, want)
	}
}

// The hold without a name would count as another lock's, and its overlap would pass.
func TestHoldsNeedAllNamesOrNone(t *testing.T) {
	var file bytes.Buffer
	require.NoError(t, WriteHold(&file, Hold{Client: 1, Name: "x", From: 1, To: 9}))
	require.NoError(t, WriteHold(&file, Hold{Client: 2, From: 2, To: 8}))
	_, err := LoadHolds(&file)
	assert.ErrorContains(t, err, "line 2: only some holds")
}
