//go:build linux || darwin

package local_test

import (
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/test/kit"
)

// logOf returns the only log of a directory.
func logOf(t *testing.T, dir string) (path string, text []byte) {
	t.Helper()
	logs, err := filepath.Glob(filepath.Join(dir, "log.*"))
	if err != nil || len(logs) != 1 {
		t.Fatalf("got %v, %v; want one log", logs, err)
	}
	text, err = os.ReadFile(logs[0])
	require.NoError(t, err)
	return logs[0], text
}

// replaceLogs has b use locks until there is another log.
func replaceLogs(t *testing.T, b *local.Backend, dir string, nonce uint64) {
	t.Helper()
	for first, _ := logOf(t, dir); ; nonce++ {
		cycle(t, b, 1000, nonce)
		if logs, _ := filepath.Glob(filepath.Join(dir, "log.*")); len(logs) == 1 && logs[0] != first {
			return
		}
	}
}

// hold has a client of b hold a lock until the end of the test.
func hold(t *testing.T, b *local.Backend, name string) *lockapi.Grant {
	t.Helper()
	client, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(t.Context()) })
	g, err := client.Mutex(name).TryAcquire(t.Context())
	require.NoError(t, err)
	return g
}

// wantHeld opens the directory and fails the test if the lock is free. It returns the error if the
// directory is rejected.
func wantHeld(t *testing.T, dir, name string) error {
	t.Helper()
	b, err := local.Open(t.Context(), dir)
	if err != nil {
		return err
	}
	defer b.Close()
	v, err := b.Inspect(t.Context(), backend.Query{Name: name})
	if err != nil {
		return err
	}
	if len(v.Locks) != 1 || len(v.Locks[0].Holders) != 1 {
		t.Errorf("%s is free", name)
	}
	return nil
}

// parseLog returns the offsets of a log's records, and of the bytes that have no effect: the
// positions of the next log, and padding. The comments in log.go and tail.go describe the format.
func parseLog(log []byte) (records []int, unused map[int]bool) {
	unused = make(map[int]bool)
	pad := func(from int) (to int) {
		for to = from; to%8 != 0; to++ {
			unused[to] = true
		}
		return to
	}
	for i := range 16 {
		unused[i] = true
	}
	snapshot, homes := binary.LittleEndian.Uint64(log[16:]), binary.LittleEndian.Uint32(log[24:])
	for at := pad(32 + int(snapshot) + 16*int(homes)); ; {
		size := int(binary.LittleEndian.Uint32(log[at:]))
		if size == 0 {
			return records, unused
		}
		records = append(records, at)
		at = pad(at + 16 + size)
	}
}

// Another program has modified a log. A process that must read it either fails or sees the lock as
// held, never as free. A process that has already read it continues, and its next log is intact.
func TestDamagedLog(t *testing.T) {
	kit.Large(t)
	dir := t.TempDir()
	b := open(t, dir)
	kept := hold(t, b, "kept")
	replaceLogs(t, b, dir, 1) // so that kept and its owner are in the snapshot
	cycle(t, b, 2000, 1000)   // so that its records are no longer in the tail
	path, whole := logOf(t, dir)
	records, unused := parseLog(whole)
	first, middle := records[0], records[len(records)/2]
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	require.NoError(t, err)
	defer file.Close()
	refused := func(what string, at int) bool {
		err := wantHeld(t, dir, "kept")
		if err != nil && !strings.Contains(err.Error(), "damaged") {
			t.Errorf("%s at %d: %v", what, at, err)
		}
		return err != nil
	}
	const flips = 60
	for _, from := range []int{0, first - flips/2, middle} { // the header, the owners and the first record, a later record
		for at := from; at < from+flips; at++ {
			_, err := file.WriteAt([]byte{whole[at] ^ 0x10}, int64(at))
			if err == nil && !refused("a flipped bit", at) && !unused[at] {
				t.Errorf("a flipped bit at %d was not noticed: the records begin at %d, one of them at %d", at, first, middle)
			}
			if _, again := file.WriteAt(whole[at:at+1], int64(at)); err != nil || again != nil {
				t.Fatalf("got %v, %v; want no error", err, again)
			}
		}
	}
	for i, size := range []int{middle, first, 20, 0} {
		cycle(t, b, 1, 3000+uint64(i)) // an idle process would have to read the log again
		require.NoError(t, file.Truncate(int64(size)))
		if !refused("truncated", size) {
			t.Errorf("a log of %d bytes was read", size)
		}
	}
	assert.NoError(t, kept.Release(t.Context()), "the lock was lost")
	hold(t, b, "kept")
	replaceLogs(t, b, dir, 2000)
	assert.NoError(t, wantHeld(t, dir, "kept"))
}
