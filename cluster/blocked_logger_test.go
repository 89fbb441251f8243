package cluster

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A stuckLog is a log handler that blocks between stuck and free.
type stuckLog struct {
	slog.Handler
	stuck atomic.Bool
	free  chan struct{}
}

func (s *stuckLog) Handle(context.Context, slog.Record) error {
	if s.stuck.Load() {
		<-s.free
	}
	return nil
}

// Nodes whose log output is blocked still elect leaders and serve, and count the dropped lines.
func TestStuckLog(t *testing.T) { bubble.Test(t, testStuckLog) }

func testStuckLog(t *testing.T) {
	log := &stuckLog{Handler: slog.NewTextHandler(nil, nil), free: make(chan struct{})}
	w := newTestCluster(t, 3, func(cfg *Config) { cfg.Logger = slog.New(log) })
	t.Cleanup(func() { close(log.free) }) // before the nodes are closed
	old := w.leader()
	log.stuck.Store(true)
	p := w.open(old, time.Minute)
	w.until("a transfer", func() bool { return old.Transfer(w.ctx()) == nil && old.leadership.Current().Proposer == nil })
	w.want(w.leader(), p.acquire("x", 0), api.StatusOK)
	w.until("a full log", func() bool {
		old.cfg.Logger.Info("x")
		return old.Metrics().LogDropped > 0
	})
}
