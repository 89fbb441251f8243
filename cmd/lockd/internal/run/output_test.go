package run

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"

	"github.com/lockd-io/lockd/fsm/api"
)

// All output is passed on in order, even what a process that was left behind writes later. Only
// the command's own is kept.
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
	leftBehind, err := unix.FcntlInt(output.files[0].Fd(), unix.F_DUPFD_CLOEXEC, 0)
	require.NoError(t, err)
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
	_, err = unix.Write(leftBehind, []byte("later"))
	require.NoError(t, errors.Join(err, unix.Close(leftBehind)))
	if got := string(<-passed); got != want+"later" || output.end() != want[len(want)-api.RunOutputSizeMax:] {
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
