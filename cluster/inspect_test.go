package cluster

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// No kind of local read returns a state that is disputed, or that belongs to a failed node.
func TestUntrustedStateIsNotRead(t *testing.T) { bubble.Test(t, testUntrustedStateIsNotRead) }

func testUntrustedStateIsNotRead(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	n := w.leader()
	require.NoError(t, n.Abort()) // so that the mismatch is not resolved
	wantReads := func(want error) {
		t.Helper()
		assert.ErrorIs(t, n.internal().Look(func(fsm.BriefView) {}), want, "Look")
		for _, brief := range []bool{false, true} {
			_, err := n.Inspect(w.ctx(), backend.Query{Name: "x", Stale: true, Brief: brief})
			assert.ErrorIs(t, err, want, "Inspect")
		}
		_, err := n.internal().ReadKeyspace(w.ctx(), true)
		assert.ErrorIs(t, err, want, "ReadKeyspace")
	}
	wantReads(nil)

	own := n.machine.Facts().Chain
	q := peers.Request{Kind: peers.RequestCompare, Check: fsm.Check{Index: own.Index, Hash: own.Hash + 1}}
	assert.Equal(t, peers.Reply{Check: own, Witness: true}, n.respond(w.ctx(), member.Ref{ID: "a"}, q), "reply")
	wantReads(backend.ErrUnavailable)
	_, err := n.propose(nil)()
	assert.ErrorIs(t, err, backend.ErrUnavailable, "a proposal")
	if why := n.ownHealth().Waiting; !strings.HasPrefix(why, mismatchPrefix) || !strings.HasSuffix(why, "at node a") {
		t.Errorf("the status says %q", why)
	}

	n.fail(ErrCorrupt)
	n.fail(ErrStuck) // only the first cause counts
	wantReads(ErrCorrupt)
	assert.ErrorIs(t, n.Health(), ErrCorrupt)
	assert.ErrorIs(t, n.WaitHealthy(w.ctx()), ErrCorrupt)
}

// Reads that must be current fail without a leader, instead of using the local state.
func TestCurrentReadsNeedALeader(t *testing.T) { bubble.Test(t, testCurrentReadsNeedALeader) }

func testCurrentReadsNeedALeader(t *testing.T) {
	n := openEmpty(t, Config{})
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	errorOf := func(_ any, err error) error { return err }
	for what, err := range map[string]error{
		"Inspect":      errorOf(n.internal().Inspect(ctx, backend.Query{Name: "x", Brief: true})),
		"ReadKeyspace": errorOf(n.internal().ReadKeyspace(ctx, false)),
		"Clients":      errorOf(n.internal().Clients(ctx, admin.ClientQuery{})),
		"EndIdentity":  errorOf(n.internal().EndIdentity(ctx, "alice")),
		"SaveSnapshot": n.internal().SaveSnapshot(ctx, io.Discard),
	} {
		assert.ErrorIs(t, err, backend.ErrUnavailable, what)
		assert.ErrorIs(t, err, context.Canceled, what)
	}
	assert.ErrorIs(t, n.checkWatchStart(ctx, 0), backend.ErrUnavailable, "a watch from now on")
}

// A digest of zero would look like a diverged state.
func TestUnknownDigestIsRefused(t *testing.T) { bubble.Test(t, testUnknownDigestIsRefused) }

func testUnknownDigestIsRefused(t *testing.T) {
	q := peers.Request{Kind: peers.RequestDigest, Check: fsm.Check{Index: 9}}
	r := openEmpty(t, Config{}).respond(t.Context(), member.Ref{ID: "b"}, q)
	assert.Equal(t, peers.RefusedUnavailable, r.Refusal.Code, "refusal")
}
