//go:build linux || darwin

package local_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/test/kit"
)

// The directory is deleted under its users and recreated by other processes. Both the holder and
// the waiter find out, and the next token is higher.
func TestDeletedDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "locks")
	holder := hold(t, open(t, dir), "x")
	waits, idle := open(t, dir), open(t, dir)
	client, err := lockapi.New(waits, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	soon, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	waited := make(chan error)
	go func() {
		_, err := client.Mutex("x").Acquire(soon)
		waited <- err
	}()
	for waiting := false; !waiting; {
		v, err := idle.Inspect(t.Context(), backend.Query{Name: "x"})
		require.NoError(t, err)
		waiting = v.Locks[0].Waits == 1
	}
	require.NoError(t, os.RemoveAll(dir))
	recreated := hold(t, open(t, dir), "x")
	if recreated.Token <= holder.Token {
		t.Errorf("token %d after %d", recreated.Token, holder.Token)
	}
	select {
	case <-holder.Done():
	case <-soon.Done():
		t.Error("the holder was not told")
	}
	if err := <-waited; !errors.Is(err, lockapi.ErrClosed) ||
		!strings.Contains(err.Error(), "deleted or replaced: open it again") {
		t.Errorf("the one who waited: %v", err)
	}
	for err = nil; err == nil && soon.Err() == nil; { // it checks once a second
		_, err = idle.Inspect(t.Context(), backend.Query{})
	}
	if err == nil || !strings.Contains(err.Error(), "deleted or replaced: open it again") {
		t.Errorf("the one who was idle: %v", err)
	}
	if !recreated.Valid() {
		t.Error("the new lock was lost")
	}
}

// Members of a group open a new directory concurrently. Any process that finds the control file can
// use it, even if its creator dies at that moment.
func TestFilesAppearWithPermissions(t *testing.T) {
	top := t.TempDir()
	for i := range 100 {
		dir := filepath.Join(top, strconv.Itoa(i))
		require.NoError(t, errors.Join(os.Mkdir(dir, 0o700), os.Chmod(dir, 0o770)))
		opened := make(chan error, 1)
		go func() {
			b, err := local.Open(t.Context(), dir)
			if err == nil {
				err = b.Close()
			}
			opened <- err
		}()
		var info os.FileInfo
		var err error
		for found := false; !found; found = found || err == nil {
			found = len(opened) > 0 // then it is there, or never comes
			info, err = os.Stat(filepath.Join(dir, "control"))
		}
		require.NoError(t, errors.Join(err, <-opened))
		if info.Mode().Perm() != 0o660 {
			t.Fatalf("directory %d: the control file appeared with mode %v", i, info.Mode())
		}
	}
}
