//go:build !race

// The race detector also enables pointer checks, so a length that bbolt reads from a corrupt page
// is a fatal error that cannot be recovered. A node built with -race therefore does not start with
// such a raft.db.

package storage

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
)

// A single flipped bit never makes a node forget its last vote, wherever it is.
func TestFlippedBitLosesNoVote(t *testing.T) {
	dir, identity, last := votedDir(t)
	if got, err := tryVotes(dir, identity); err != nil || got != last {
		t.Fatalf("got %v, %v; want %v", got, err, last)
	}
	for _, name := range []string{datadir.StoreFile, datadir.VoteFile} {
		path, refused, kept := filepath.Join(dir, name), 0, 0
		sound, err := os.ReadFile(path)
		require.NoError(t, err)
		for at, b := range sound {
			if b == 0 && at%64 != 0 { // most of the file is zeros
				continue
			}
			damaged := append([]byte(nil), sound...)
			damaged[at] ^= 1 << (at % 8)
			overwrite(t, path, damaged)
			switch got, err := tryVotes(dir, identity); {
			case err != nil:
				refused++
			case got != last:
				t.Errorf("%s, byte %d: %+v", name, at, got)
			default:
				kept++
			}
		}
		if kept == 0 || refused > 0 {
			t.Errorf("%s: refused %d, kept %d", name, refused, kept)
		}
		require.NoError(t, os.WriteFile(path, sound, 0o600))
	}
}
