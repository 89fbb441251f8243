package reload

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A valid new file replaces the value. An invalid or missing one keeps the old value and is logged
// once.
func TestValue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "f")
		write := func(text string) {
			t.Helper()
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
		}
		var log kit.LogBuffer
		load := func() (string, error) {
			text, err := os.ReadFile(file)
			if err == nil && strings.HasPrefix(string(text), "bad") {
				err = errors.New("it is bad")
			}
			return string(text), err
		}
		if _, err := Open(slog.New(slog.NewTextHandler(&log, nil)), load, file); err == nil {
			t.Fatal("a missing file was accepted at the start")
		}
		write("one")
		v, err := Open(slog.New(slog.NewTextHandler(&log, nil)), load, file)
		require.NoError(t, err)
		defer v.Close()
		steps := []struct {
			change  func()
			want    string
			problem string // logged exactly once
		}{
			{func() {}, "one", ""},
			{func() { write("three") }, "three", ""},
			{func() { replaceUnnoticed(t, file, "seven") }, "seven", ""},
			{func() { write("three") }, "three", ""},
			{func() { write("bad!!!!") }, "three", "it is bad"},
			{func() { _ = os.Remove(file) }, "three", "no such file"},
			{func() { write("four") }, "four", ""},
		}
		for _, s := range steps {
			synctest.Wait()
			log.Take()
			s.change()
			time.Sleep(3 * interval)
			synctest.Wait()
			if got := v.Get(); got != s.want {
				t.Errorf("%q, want %q", got, s.want)
			}
			said := log.Take()
			if got := strings.Count(said, "level=ERROR"); (got == 1) != (s.problem != "") || !strings.Contains(said, s.problem) {
				t.Errorf("the log has %q, want %q once", said, s.problem)
			}
			if err := v.Failure(); (err != nil) != (s.problem != "") || err != nil && !strings.Contains(err.Error(), s.problem) {
				t.Errorf("failure %v, want %q", err, s.problem)
			}
		}
	})
}

// Files can become valid without changing, as a certificate does if its issuer's clock is ahead.
func TestValidLater(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "f")
		require.NoError(t, os.WriteFile(file, []byte("old"), 0o600))
		notBefore := time.Now().Add(time.Minute)
		v, err := Open(nil, func() (string, error) {
			text, err := os.ReadFile(file)
			if string(text) == "new" && time.Now().Before(notBefore) {
				err = errors.New("not valid yet")
			}
			return string(text), err
		}, file)
		require.NoError(t, err)
		defer v.Close()
		require.NoError(t, os.WriteFile(file, []byte("new"), 0o600))
		time.Sleep(time.Minute + 2*interval)
		require.NoError(t, v.Failure())
		require.Equal(t, "new", v.Get(), "the old version is still in use")
	})
}

// replaceUnnoticed changes a file's content but keeps its size and mtime, as some deployment tools
// do.
func replaceUnnoticed(t *testing.T, file, text string) {
	t.Helper()
	before, err := os.Stat(file)
	if err == nil {
		err = os.WriteFile(file, []byte(text), 0o600)
	}
	if err == nil {
		err = os.Chtimes(file, before.ModTime(), before.ModTime())
	}
	require.NoError(t, err)
}
