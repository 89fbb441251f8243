package peers

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/transport"
)

// A build without stamps is accepted if it has only the frozen level. With the latest one, it would
// apply the same entries differently.
func TestOtherDraftIsRefused(t *testing.T) {
	cluster, known := member.ClusterID{1}, newMemberList(t)
	a, b := startPeer(t, t.TempDir(), "a", cluster, known), startPeer(t, t.TempDir(), "b", cluster, known)
	for level, accepted := range map[api.Level]bool{api.LevelFirst: true, api.LevelLatest: false} {
		report := b.SelfReport()
		report.Level = level
		dial := func(kind transport.Kind) *transport.Conn {
			c, err := transport.Dial(t.Context(), a.Address, kind, b.Identity.Transport(), b.key, nil,
				func(transport.Identity) error { return nil })
			require.NoError(t, err)
			t.Cleanup(func() { c.Close() })
			return c
		}
		control := dial(transport.KindControl)
		require.NoError(t, writeJSON(control, frameRequest, Request{Kind: RequestProbe, From: report}))
		if err := readJSON(control, frameReply, new(Reply)); (err == nil) != accepted {
			t.Errorf("a control stream of level %d: %v", level, err)
		}
		raft := dial(transport.KindRaft)
		require.NoError(t, writePreamble(raft, report))
		if err := readPreamble(raft, new(welcome)); (err == nil) != accepted {
			t.Errorf("a Raft stream of level %d: %v", level, err)
		}
	}
}

// A peer's clock advances after it was read, and a stream without a stamp does not erase it.
func TestPeersClockAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Options{})
		require.NoError(t, p.checkStamp("b", api.LevelFirst, stamp{Clock: 5}))
		time.Sleep(time.Hour)
		require.NoError(t, p.checkStamp("b", api.LevelFirst, stamp{}))
		if now, known := p.Clock("b"); !known || now != 5+api.WallTime(time.Hour) {
			t.Errorf("%d, %t", now, known)
		}
	})
}
