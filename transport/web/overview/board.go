package overview

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/contain"
	"github.com/lockd-io/lockd/transport/findings"
)

// A Node is what summaries are of: methods of a cluster.Node.
type Node struct {
	// Follow returns the changes after an entry of the log, or from now on if that is 0.
	Follow func(after fsm.Index) (Changes, error)
	Look   func(func(fsm.BriefView)) error
	Status func(context.Context) (admin.Status, error)
	// Survey is findings.Monitor.Survey.
	Survey func(ageMax, waitMax time.Duration) *findings.Survey
}

// Changes are what happens to locks, in the order of the log. Next appends the next ones to dst,
// and waits if there are none. After an error other than ctx's, some were missed, or the node has
// stopped.
type Changes interface {
	Next(ctx context.Context, dst []fsm.Change) ([]fsm.Change, error)
	Close()
}

// A Board makes the summaries of a node. All methods are safe for concurrent use.
type Board struct {
	node   Node
	panics *contain.Panics

	mu      sync.Mutex // guards the fields below
	viewers map[*Viewer]struct{}
	last    *summary           // nil before the first one
	next    chan struct{}      // closed when there is another one
	stop    context.CancelFunc // of the goroutine that makes them; nil while there is none
	ending  *time.Timer        // calls stop; nil while there are viewers
	closed  bool
	running sync.WaitGroup
}

// New returns a board. It starts nothing. panics contains those of the board, which is needed by no lock.
func New(n Node, panics *contain.Panics) *Board {
	return &Board{node: n, panics: panics, viewers: make(map[*Viewer]struct{}), next: make(chan struct{})}
}

// Close ends all viewers, and returns when nothing runs any more.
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

// A Viewer is somebody who looks at a board.
type Viewer struct {
	board  *Board
	caller *access.Caller
	chosen string // the name of a lock, or ""
	seen   *summary
}

// Watch returns a viewer, who gets what the caller may read, and details of one lock, unless its name is "".
// The viewer must be closed.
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

// Close ends the viewer. A moment after the last one, the board ends its work.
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

// restart has the next viewer start the board again after a panic.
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

// Next returns the latest summary, when there is one that the viewer has not seen. The error is
// ErrClosed if the board was closed, or the cause of ctx.
func (v *Viewer) Next(ctx context.Context) (*Page, error) {
	b := v.board
	for {
		b.mu.Lock()
		last, next, closed := b.last, b.next, b.closed
		b.mu.Unlock()
		switch {
		case closed:
			return nil, backend.ErrClosed
		case last != nil && last != v.seen && last.knows(v):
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

// publish shows a summary to all viewers, unless the work has ended meanwhile.
func (b *Board) publish(ctx context.Context, s *summary) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if ctx.Err() == nil {
		b.last = s
		close(b.next)
		b.next = make(chan struct{})
	}
}

// lacks tells whether somebody has just come for whom not all was read.
func (b *Board) lacks() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	for v := range b.viewers {
		if b.last != nil && !b.last.knows(v) {
			return true
		}
	}
	return false
}

func (b *Board) watching() []*Viewer {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := make([]*Viewer, 0, len(b.viewers))
	for v := range b.viewers {
		all = append(all, v)
	}
	return all
}

// chosenBy are the names that viewers have chosen and may read.
func chosenBy(viewers []*Viewer) (names []string) {
	for _, v := range viewers {
		if v.chosen != "" && v.caller.May(access.Read, v.chosen) && !slices.Contains(names, v.chosen) {
			names = append(names, v.chosen)
		}
	}
	return names
}
