//go:build root

package system

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// Each of a node's files is corrupted in turn, by a bit flip or truncation, except raft.db, which
// is repaired from its copy. The node refuses to start and names the remedy, and the other nodes
// keep serving.
func TestDamagedNode(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--snapshot-interval", "100ms", "--trailing-logs", "1")
	bad, client := c.followers()[0], openClient(t, c)
	lock := func() {
		t.Helper()
		ctx, cancel := context.WithTimeout(t.Context(), waitTimeout)
		defer cancel()
		require.NoError(t, cycle(ctx, client.Mutex("n").Acquire))
	}
	lock()
	kit.WaitFor(t, "the node has two snapshots", func() bool {
		lock()
		pace()
		found, err := filepath.Glob(filepath.Join(bad.DataDir(), "snapshots", "*[0-9]"))
		return err == nil && len(found) == 2
	})
	bad.terminate()
	flip := func(at int) func([]byte) []byte {
		return func(b []byte) []byte { b[at] ^= 4; return b }
	}
	flipTerm := func(b []byte) []byte { // in each term and vote record
		magic := []byte("lockdvot")
		for at := bytes.Index(b, magic); at >= 0; {
			b[at+40] ^= 4
			next := bytes.Index(b[at+1:], magic)
			if next < 0 {
				return b
			}
			at += 1 + next
		}
		t.Fatal("there is no term to damage")
		return nil
	}
	half := func(b []byte) []byte { return b[:len(b)/2] }
	for _, d := range []struct {
		what, file string
		spoil      func([]byte) []byte
	}{
		{"a flipped bit in each term", "vote", flipTerm},
		{"votes that were cut", "vote", half},
		{"a flipped bit in the log", "log/*.log", flip(100)},
		{"a log that was cut", "log/*.log", half},
		{"a flipped bit in a snapshot", "snapshots/*/state.bin", flip(60)},
		{"a snapshot that was cut", "snapshots/*/state.bin", half},
	} {
		t.Run(d.what, func(t *testing.T) {
			found, err := filepath.Glob(filepath.Join(bad.DataDir(), d.file))
			if err != nil || len(found) == 0 {
				t.Fatalf("got %v, %v; want some files", found, err)
			}
			sound := map[string][]byte{}
			for _, path := range found { // all of them: one good snapshot plus the log would suffice
				sound[path] = []byte(readFile(t, path))
				require.NoError(t, os.WriteFile(path, d.spoil(bytes.Clone(sound[path])), 0o600))
			}
			bad.boot()
			code := bad.wait(t)
			said := tail(bad.Stderr.String(), 5)
			assert.Equal(t, 1, code, said)
			assert.Contains(t, said, "lockd members replace")
			assert.Contains(t, said, "without a quorum, erase nothing", "this might be the last copy of the data")
			lock()
			for path, content := range sound {
				require.NoError(t, os.WriteFile(path, content, 0o600))
			}
		})
	}
	bad.boot() // everything is as it was
	bad.AwaitReady(t)
	lock()
	bad.terminate()
	// Recover the node as the error messages advise.
	require.NoError(t, os.RemoveAll(bad.DataDir()))
	bad.boot()
	c.members("replace", bad.ID, bad.ID, bad.Address)
	bad.AwaitReady(t)
	lock()
}
