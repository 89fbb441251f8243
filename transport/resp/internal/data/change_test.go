package data_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A script runs its commands in a worker's transaction. The node must end up with the same changes.
func TestAdoptedChangesAreTheSame(t *testing.T) {
	w := newWorld(t)
	for _, c := range recordedCommands {
		inWorker, inNode := w.Begin(), w.Begin()
		_, err := inWorker.Run(strings.Fields(c.line)...)
		require.NoError(t, err, c.line)
		want := inWorker.Changes()
		for i := range want {
			require.NoError(t, inNode.Adopt(&want[i]), c.line)
		}
		if got := inNode.Changes(); !slices.Equal(got, want) {
			t.Errorf("%s: got %+v, want %+v", c.line, got, want)
		}
	}
}

func TestStringCannotPoseAsAnotherType(t *testing.T) {
	w := newWorld(t)
	encodedList := w["l"].Value
	w.Run(t, "set", "k", encodedList)
	require.Equal(t, encodedList, w.Run(t, "get", "k"), "the string has changed")
}
