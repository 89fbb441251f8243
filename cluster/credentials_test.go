package cluster

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A session's secret or a manual hold's key is enough to release its locks. Neither may appear in a
// response, an error or a log, and disks must store only their hashes.
func TestCredentialsAreNotExposed(t *testing.T) { bubble.Test(t, testCredentialsAreNotExposed) }

func testCredentialsAreNotExposed(t *testing.T) {
	const holdKey = "the key of the release freeze"
	var log kit.LogBuffer
	w := newTestCluster(t, 3, func(c *Config) {
		c.Logger = slog.New(slog.NewTextHandler(&log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	})
	leader, follower := w.leaderAndFollower()
	holder, waiter := w.open(leader, time.Minute), w.open(follower, time.Minute)
	held := w.do(leader, holder.acquire("x", 0))
	w.want(follower, waiter.acquire("x", api.Forever), api.StatusQueued)
	manual := holder.acquire("deploy", 0)
	manual.HoldKey = holdKey
	w.want(follower, manual, api.StatusOK)

	var shown []byte
	show := func(what any, err error) {
		require.NoError(t, err)
		text, err := json.Marshal(what)
		require.NoError(t, err)
		shown = fmt.Appendf(shown, "%s %+v\n", text, what)
	}
	for _, n := range w.all() {
		show(n.Inspect(w.ctx(), backend.Query{Name: "x"}))
		show(n.Inspect(w.ctx(), backend.Query{Name: "deploy"}))
		show(n.Admin().Status(w.ctx()))
		require.NoError(t, n.raft.Snapshot().Error())
	}
	_, err := follower.Attach(w.ctx(), backend.Attachment{Session: holder.id, Secret: waiter.secret})
	show(fmt.Sprint(err), nil)
	show(w.do(leader, holder.release(held.Grant)), nil)
	w.close()

	credentials := [][]byte{holder.secret[:], waiter.secret[:], []byte(holdKey)}
	wantAbsent(t, "a log", []byte(log.String()), credentials)
	wantAbsent(t, "a response", shown, credentials)
	dir, hash := os.DirFS(w.dir), sha256.Sum256(holder.secret[:])
	withSecretHash, withKeyHash := 0, 0
	require.NoError(t, fs.WalkDir(dir, ".", func(path string, file fs.DirEntry, err error) error {
		if err != nil || !file.Type().IsRegular() {
			return err
		}
		data, err := fs.ReadFile(dir, path)
		wantAbsent(t, path, data, credentials)
		if bytes.Contains(data, hash[:]) {
			withSecretHash++
		}
		if bytes.Contains(data, []byte(api.HashHoldKey(holdKey))) {
			withKeyHash++
		}
		return err
	}))
	assert.GreaterOrEqual(t, withSecretHash, 2*len(w.nodes), "the search must find it in each log and each snapshot")
	assert.GreaterOrEqual(t, withKeyHash, len(w.nodes), "the search must find it in each log")
}

// wantAbsent searches text for the credentials, raw and in common encodings.
func wantAbsent(t *testing.T, where string, text []byte, credentials [][]byte) {
	t.Helper()
	for _, c := range credentials {
		for _, form := range []string{
			string(c), hex.EncodeToString(c), fmt.Sprintf("%X", c), fmt.Sprint(c),
			base64.StdEncoding.EncodeToString(c), base64.RawURLEncoding.EncodeToString(c),
		} {
			if bytes.Contains(text, []byte(form)) {
				t.Errorf("%s contains a credential", where)
			}
		}
	}
}
