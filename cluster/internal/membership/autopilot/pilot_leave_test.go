package autopilot

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A spareNode has no log.
type spareNode struct{ Node }

func (spareNode) Facts() Facts { return Facts{} }

func (spareNode) Record() datadir.Record { return datadir.Record{} }

func (spareNode) Amend(func(*datadir.Record)) error { return nil }

// Run usually reports the departure too, but the process can exit before that report is sent.
//
//fault:spare-leaves-silently
func TestLeaveCallsTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const leader = "leader:7600"
		called := ""
		p := New(Options{
			Config: Config{Interval: time.Second}, Node: spareNode{}, Logger: slog.New(slog.DiscardHandler),
			Elapsed:   func() time.Duration { return 0 },
			WallClock: func() api.WallTime { return 0 },
			Dial: func(_ context.Context, address string) (*transport.Conn, error) {
				called = address
				return nil, net.ErrClosed
			},
		})
		p.state.leader = leader
		p.release()
		require.NoError(t, p.Leave(t.Context()))
		require.Equal(t, leader, called, "the spare left without calling the leader")
	})
}
