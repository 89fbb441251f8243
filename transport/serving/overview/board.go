package overview

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/views/feed"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
	"github.com/lockd-io/lockd/transport/serving/history"
)

// Node is the part of a serving.Node that a Board needs.
type Node struct {
	// Follow returns the changes after a log index, or from now on if the index is 0.
	Follow func(after api.Index) (Changes, error)
	// Look must not block the node, because one call reads a whole page.
	Look    func(func(fsm.BriefView)) error
	Past    func(name string, limit int) feed.Past
	History *history.Recorder
	Status  func(context.Context) (admin.Status, error)
	// Confirmation says whether the state that Look shows next is current.
	Confirmation func(context.Context) admin.Confirmation
	// Survey is diagnose.Monitor.Survey.
	Survey func(ageMax, waitMax time.Duration) *diagnose.Survey
	// Examine is diagnose.Monitor.Examine, for the server of the Board's pages.
	Examine func() *diagnose.Survey
}

// Changes is a feed of lock changes in log order. Next appends the next changes to dst, and blocks
// if there are none. Any error other than ctx's means that changes were missed, or that the node
// has stopped.
type Changes interface {
	Next(ctx context.Context, dst []api.Change) ([]api.Change, error)
	Close()
}

// A Board produces a node's summaries. It is safe for concurrent use.
type Board struct {
	node   Node
	panics *contain.Panics

	mu      sync.Mutex // guards the fields below
	viewers map[*Viewer]struct{}
	last    *summary           // nil before the first summary
	next    chan struct{}      // closed when a new summary is published
	stop    context.CancelFunc // stops the summarizer; nil if it is not running
	ending  *time.Timer        // calls stop; nil while there are viewers
	closed  bool
	running sync.WaitGroup
}

// New returns an idle board. A panic in the board is contained, because no lock depends on it.
func New(n Node, panics *contain.Panics) *Board {
	return &Board{node: n, panics: panics, viewers: make(map[*Viewer]struct{}), next: make(chan struct{})}
}

// Close disconnects all viewers, and waits for the summarizer to stop.
func (b *Board) Close() {
	b.mu.Lock()
	if !b.closed {
		b.closed = true
		close(b.next)
		b.endLocked()
	}
	b.mu.Unlock()
	b.running.Wait()
}

// A Viewer is a subscription to a board.
type Viewer struct {
	board  *Board
	caller *access.Caller
	chosen string // the lock to show in detail, or ""
	seen   *summary
}

// Watch subscribes to what the caller can read, including the details of the chosen lock unless
// chosen is "". The viewer must be closed.
func (b *Board) Watch(caller *access.Caller, chosen string) (*Viewer, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		return nil, backend.ErrClosed
	}
	v := &Viewer{board: b, caller: caller, chosen: chosen}
	b.viewers[v] = struct{}{}
	if b.ending != nil {
		b.ending.Stop()
		b.ending = nil
	}
	if b.stop == nil {
		ctx, cancel := context.WithCancel(context.Background())
		b.stop = cancel
		b.running.Go(func() {
			defer b.panics.Contain("HTTP", b.restart)
			b.run(ctx)
		})
	}
	return v, nil
}

// Close unsubscribes. The board goes idle lingerTime after its last viewer has left.
func (v *Viewer) Close() {
	b := v.board
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.viewers, v)
	if len(b.viewers) == 0 && b.stop != nil {
		b.ending = time.AfterFunc(lingerTime, func() {
			b.mu.Lock()
			defer b.mu.Unlock()
			if len(b.viewers) == 0 {
				b.endLocked()
			}
		})
	}
}

// restart lets the next viewer restart the board after a panic.
func (b *Board) restart() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.endLocked()
}

func (b *Board) endLocked() {
	if b.stop != nil {
		b.stop()
		b.stop, b.last = nil, nil
	}
}

// Next waits for a summary that the viewer has not seen, and returns its page. The error is
// ErrClosed if the board was closed, or the cause of ctx.
func (v *Viewer) Next(ctx context.Context) (*Page, error) {
	b := v.board
	for {
		b.mu.Lock()
		last := b.last
		next := b.next
		closed := b.closed
		b.mu.Unlock()
		switch {
		case closed:
			return nil, backend.ErrClosed
		case last != nil && last != v.seen && last.covers(v):
			v.seen = last
			return last.page(v), nil
		}
		select {
		case <-next:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
}

// publish delivers a summary to all viewers, unless the summarizer has been stopped.
func (b *Board) publish(ctx context.Context, s *summary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if ctx.Err() == nil {
		b.last = s
		close(b.next)
		b.next = make(chan struct{})
	}
}

// needsRead reports whether a new viewer needs data that the last summary lacks.
func (b *Board) needsRead() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for v := range b.viewers {
		if b.last != nil && !b.last.covers(v) {
			return true
		}
	}
	return false
}

func (b *Board) watching() []*Viewer {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Collect(maps.Keys(b.viewers))
}

// chosenBy returns the locks that viewers have chosen and are allowed to read.
func chosenBy(viewers []*Viewer) (names []string) {
	for _, v := range viewers {
		if v.chosen != "" && v.caller.May(access.Read, v.chosen) && !slices.Contains(names, v.chosen) {
			names = append(names, v.chosen)
		}
	}
	return names
}
