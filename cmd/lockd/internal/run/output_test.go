package run

import (
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
)

// All output is passed on in order, even if a process that was left behind keeps the pipe open.
func TestTee(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	passed := make(chan []byte)
	go func() {
		all, _ := io.ReadAll(r)
		passed <- all
	}()
	output, err := newTee(w, w)
	require.NoError(t, err)
	leftBehind, err := unix.Dup(int(output.files[0].Fd()))
	require.NoError(t, err)
	defer unix.Close(leftBehind)
	want := ""
	for i := range 100 {
		line := strings.Repeat(string(rune('a'+i%26)), 3000)
		_, err := output.files[i%2].WriteString(line)
		require.NoError(t, err)
		want += line
	}
	output.end()
	output.flush(nil)
	require.NoError(t, w.Close())
	if got := string(<-passed); got != want || output.end() != want[len(want)-api.RunOutputSizeMax:] {
		t.Errorf("%d of %d bytes were passed on, and %d kept", len(got), len(want), len(output.end()))
	}
}

// If nothing reads the output, as after "| head", the command finds that out.
func TestTeeWithoutReader(t *testing.T) {
	r, w, err := os.Pipe()
	require.NoError(t, err)
	defer w.Close()
	require.NoError(t, r.Close())
	output, err := newTee(w, w)
	require.NoError(t, err)
	for err == nil {
		_, err = output.files[0].WriteString("y\n")
	}
	require.ErrorIs(t, err, unix.EPIPE)
	output.end()
}
