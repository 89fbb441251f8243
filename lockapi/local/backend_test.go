//go:build linux || darwin

package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

func TestCapabilities(t *testing.T) {
	c := (&Backend{caveat: "private"}).Capabilities()
	if c.Expiry || c.Events || c.Copies || strings.Count(fmt.Sprint(c), "false") != 3 || c.Caveat != "private" ||
		c.Survives != capability.SurvivesProcess {
		t.Errorf("got %+v; want all but expiry, events and copies, and the caveat", c)
	}
}

func TestLocksOutlastTheRequestedTTL(t *testing.T) {
	b := mustOpen(t, t.TempDir())
	take(t, b, "x", 1)
	v, err := b.Inspect(t.Context(), backend.Query{Name: "x"})
	require.NoError(t, err)
	require.Greater(t, v.Locks[0].Holders[0].Expires, api.TTLMax/2, "a paused process would lose its lock")
}

func TestStaleInspectCatchesUpWithoutAppending(t *testing.T) {
	dir := t.TempDir()
	b, q := openUnwatched(t, dir), backend.Query{Name: "x", Stale: true}
	held := take(t, openUnwatched(t, dir), "x", 1)
	if v, err := b.Inspect(t.Context(), q); err != nil || v.Index != held.Index {
		t.Errorf("got %+v, %v; want the index of the grant", v, err)
	}
	require.Zero(t, b.control.order.Load(), "it keeps the order lock")
	require.NoError(t, b.Close())
	_, err := b.Inspect(t.Context(), q)
	assert.ErrorIs(t, err, backend.ErrClosed)
}

func TestCloseClosesFiles(t *testing.T) {
	b := openUnwatched(t, t.TempDir())
	files := []*os.File{b.control.dir, b.control.file, b.replica.log.file}
	require.NoError(t, b.Close())
	for _, file := range files {
		assert.ErrorIs(t, file.Close(), os.ErrClosed, file.Name())
	}
}

// An idle process finds out on its next call. Without the control file, the others do too.
func TestIdleProcessFindsFileDeleted(t *testing.T) {
	for _, part := range parts {
		dir := t.TempDir()
		b := openUnwatched(t, dir)
		b.replica.closeLog()
		b.checked = 0
		b.planned = never
		removePart(t, dir, part)
		_, err := b.Do(t.Context(), api.Command{Op: api.OpRead})
		assert.ErrorIs(t, err, errDeleted, part)
		require.False(t, Used(dir), "the control file remains")
	}
}

func TestDivergedProcessStops(t *testing.T) {
	dir := t.TempDir()
	b, other := openUnwatched(t, dir), openUnwatched(t, dir)
	b.replica.state = fsm.NewAfter(api.LevelFirst, api.TokenExact) // above any floor
	take(t, other, "x", 1)
	take(t, other, "y", 2)
	_, err := b.Do(t.Context(), api.Command{Op: api.OpRead})
	assert.ErrorIs(t, err, errDiverged)
	assert.ErrorIs(t, err, backend.ErrClosed)
}

func TestSkippedEndOfSessionEndsReaders(t *testing.T) {
	b := openUnwatched(t, t.TempDir())
	unseen := func(context.Context, api.Command) (api.Result, error) { return api.Result{Status: api.StatusOK}, nil }
	events, err := b.readers.Attach(t.Context(), backend.Attachment{Session: 77}, unseen)
	require.NoError(t, err)
	b.deliverMissed()
	select {
	case <-events:
	case <-soon(t).Done():
		t.Error("the reader is still open")
	}
}

func TestBatchesAreBoundedAndOrdered(t *testing.T) {
	for size, want := range map[int]int{1: batchMax, entryFull / 2: 2} {
		var q queue
		body := make([]byte, size)
		for i := range api.Token(batchMax + 1) {
			q.add(&call{body: body, result: api.Result{Token: i}}) // to tell them apart
		}
		all := slices.Clone(q.calls)
		require.Equal(t, all[:want], q.take(), "wrong first batch")
		q.putBack(all[1:want])
		require.Equal(t, all[1:want+1], q.take(), "returned calls lost their place")
	}
}

func TestOtherUsersGetNoAccess(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "locks")
	require.NoError(t, mustOpen(t, dir).Close())
	for _, path := range []string{dir, controlPath(dir)} {
		info, err := os.Stat(path)
		require.NoError(t, err)
		require.Zero(t, info.Mode()&0o077, path+" is not private")
	}
	link := filepath.Join(dir, "link")
	require.NoError(t, os.Symlink(controlPath(dir), link))
	_, err := openShared(link, 0)
	assert.ErrorIs(t, err, syscall.ELOOP)
	require.NoError(t, os.Chmod(dir, 0o707))
	assert.ErrorIs(t, prepare(dir), backend.ErrInvalid, "world-writable")
	assert.ErrorIs(t, withPermissionHint(os.ErrPermission), backend.ErrInvalid)
}
