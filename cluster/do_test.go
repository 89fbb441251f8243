package cluster

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/replication/forward"
	"github.com/lockd-io/lockd/cluster/internal/replication/machine"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

func TestClientsCannotSendInternalCommands(t *testing.T) {
	bubble.Test(t, testClientsCannotSendInternalCommands)
}

func testClientsCannotSendInternalCommands(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort()) // so that no command waits for a leader
	for _, op := range []api.Op{
		api.OpTakeover, api.OpRecover, api.OpSupersede, api.OpLevel, api.OpDisconnect, api.OpWindDown, api.OpReclaim,
	} {
		_, err := n.internal().Do(t.Context(), api.Command{Op: op, Nonce: backend.NewNonce()})
		assert.ErrorIs(t, err, errInternalCommand, op.String())
	}
}

func TestSubmitToAStoppedNodeResponds(t *testing.T) {
	bubble.Test(t, testSubmitToAStoppedNodeResponds)
}

func testSubmitToAStoppedNodeResponds(t *testing.T) {
	n := openEmpty(t, Config{})
	require.NoError(t, n.Abort())
	var got error
	n.internal().Submit(*clustertest.Release(1, 1), func(_ api.Key, _ api.Result, err error) { got = err })
	assert.ErrorIs(t, got, backend.ErrClosed)
}

// These commands must not be resent after their client has left.
func TestSessionlessCommands(t *testing.T) {
	for c, want := range map[*api.Command]bool{
		{Op: api.OpAcquire}:                            false,
		{Op: api.OpAcquire, Expires: 1}:                true,
		{Op: api.OpAcquire, Behalf: api.BehalfAnother}: true,
		{Op: api.OpWrite}:                              true,
		{Op: api.OpKeyspace}:                           true,
	} {
		assert.Equal(t, want, isSessionless(c), c.Op.String())
	}
}

// When its leader dies, a client sends its command to several nodes, and each forwards it to the
// next leader. One entry then contains several duplicates, whose results depend on their order.
// That must not count as divergence.
func TestDuplicatesThroughSeveralNodes(t *testing.T) {
	bubble.Test(t, testDuplicatesThroughSeveralNodes)
}

func testDuplicatesThroughSeveralNodes(t *testing.T) {
	w := newTestCluster(t, 5, nil)
	leader := w.leader()
	others := w.others(leader)
	holder := w.open(others[0], time.Minute)
	w.do(others[0], holder.acquire("x", 0))
	p := w.open(others[0], time.Minute)
	w.kill(leader)
	waits := p.acquire("x", api.Forever)
	renews := api.Command{Op: api.OpRenew, Session: p.id, Seq: 7}
	var asked []*submission
	for _, n := range others {
		asked = append(asked, w.submit(n, waits), w.submit(n, renews))
	}
	for _, a := range asked {
		if got := a.response(); got.err != nil {
			t.Errorf("got %+v; want a response", got)
		}
	}
	for _, n := range others {
		// Once this node has applied a read, it has also applied the duplicates.
		ctx, cancel := w.context()
		if _, err := n.Inspect(ctx, backend.Query{Name: "x"}); err != nil {
			t.Errorf("%s: got %v; want no error", n.id, err)
		}
		cancel()
		if err := n.Err(); err != nil {
			t.Errorf("%s: got %v; want no error", n.id, err)
		}
	}
}

// An entry counts as refused only if the error proves that it is in no log. After any other error
// its outcome is unknown.
var proposalResults = []struct {
	err     error
	refused bool
}{
	{nil, false},
	{raft.ErrLeadershipTransferInProgress, true},
	{raft.ErrEnqueueTimeout, true},
	{raft.ErrNotLeader, false},
	{fmt.Errorf("proposing: %w", raft.ErrNotLeader), false},
	{raft.ErrLeadershipLost, false},
	{raft.ErrRaftShutdown, false},
	{raft.ErrAbortedByRestore, false},
	{errors.New("write raft.db: input/output error"), false},
	{machine.ErrFailed, false},
}

func TestRaftErrors(t *testing.T) {
	ctx, cancel := context.WithCancelCause(context.Background())
	cancel(errors.New("tired"))
	assert.ErrorIs(t, forward.OutcomeUnknown(context.Cause(ctx)), lockapi.ErrUnknown)
	for _, tt := range proposalResults {
		if got := isRefused(tt.err); got != tt.refused {
			t.Errorf("%v: refused %t, want %t", tt.err, got, tt.refused)
		}
	}
}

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
