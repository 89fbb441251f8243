package cluster

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A stolen disk must not let the thief use a session or a manual hold.
func TestDiskHasOnlyHashesOfCredentials(t *testing.T) {
	bubble.Test(t, testDiskHasOnlyHashesOfCredentials)
}

func testDiskHasOnlyHashesOfCredentials(t *testing.T) {
	const holdKey = "the key of the release freeze"
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p := w.open(follower, time.Minute)
	c := p.acquire("deploy", 0)
	c.HoldKey = holdKey
	w.want(follower, c, api.StatusOK)
	w.kill(leader)

	dir, hashed := os.DirFS(filepath.Join(w.dir, leader.id)), false
	require.NoError(t, fs.WalkDir(dir, ".", func(path string, file fs.DirEntry, err error) error {
		if err != nil || !file.Type().IsRegular() {
			return err
		}
		data, err := fs.ReadFile(dir, path)
		if bytes.Contains(data, []byte(holdKey)) || bytes.Contains(data, p.secret[:]) {
			t.Errorf("%s contains a credential", path)
		}
		hashed = hashed || bytes.Contains(data, []byte(api.HashHoldKey(holdKey)))
		return err
	}))
	if !hashed {
		t.Error("no file contains the hold key's hash")
	}
}
