package overview

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// run produces summaries until ctx ends. It polls for changes instead of waiting for them, because
// thousands can arrive per second.
func (b *Board) run(ctx context.Context) {
	w := newSummarizer(b)
	defer func() {
		if w.changes != nil {
			w.changes.Close()
		}
	}()
	w.fetch()
	w.seed(ctx)
	b.publish(ctx, w.summarize(ctx))
	poll := time.NewTicker(pollInterval)
	defer poll.Stop()
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-poll.C:
		}
		w.fetch()
		due := time.Since(last) >= interval-pollInterval/2
		if due {
			last = time.Now()
			w.tally.decay()
		}
		if due || b.needsRead() {
			b.publish(ctx, w.summarize(ctx))
		}
	}
}

// A summarizer is the state of a board's goroutine.
type summarizer struct {
	board   *Board
	tally   *tally
	changes Changes // nil if the feed is unavailable
	buffer  []api.Change

	longWaits []Contention
	scanned   time.Time // when they were found

	standing *standing // nil before the first summary
	changed  time.Time // when it last changed
}

func newSummarizer(b *Board) *summarizer {
	return &summarizer{board: b, tally: newTally(), buffer: make([]api.Change, 0, changeBatchSize)}
}

// fetch counts the changes since the last call. Missed changes make the rates too low for a while.
func (w *summarizer) fetch() {
	if w.changes != nil {
		err := drain(w.changes, w.tally, w.buffer)
		if !errors.Is(err, errMissed) {
			return
		}
		w.changes.Close()
		w.changes = nil
		w.choose(nil) // their timelines would have a gap
	}
	if changes, err := w.board.node.Follow(0); err == nil {
		w.changes = changes
	}
}

// errMissed means that the node's buffer of changes overflowed.
var errMissed = errors.New("changes were missed")

// drain counts the available changes without blocking.
func drain(changes Changes, t *tally, buffer []api.Change) error {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for {
		batch, err := changes.Next(now, buffer[:0])
		for i := range batch {
			t.add(&batch[i])
		}
		clear(batch) // release the strings
		switch {
		case errors.Is(err, context.Canceled):
			return nil
		case errors.Is(err, backend.ErrClosed):
			return err
		case err != nil:
			return fmt.Errorf("%w: %w", errMissed, err)
		case len(batch) < changeBatchSize/2:
			return nil
		}
	}
}

// seed scans the existing locks and sessions in small batches; changes keep the counts current
// after that. If there are too many, it skips locks without waiters and sessions with a single
// lock.
func (w *summarizer) seed(ctx context.Context) {
	var names []nameCount
	for after, more := "", true; more && ctx.Err() == nil; more = after != "" {
		names = names[:0]
		if w.board.node.Look(func(v fsm.BriefView) {
			after = v.Names(after, seedBatchSize, func(name string, grants, waits uint32) {
				names = append(names, nameCount{name: name, held: int(grants), waits: int(waits), read: v.Applied()})
			})
		}) != nil {
			return
		}
		for _, seen := range names {
			if seen.waits > 0 || len(w.tally.names) < countedMax {
				n := w.tally.name(seen.name)
				n.held = seen.held
				n.waits = seen.waits
				n.read = seen.read
			}
		}
	}
	var sessions []load
	for after, more := api.SessionID(0), true; more && ctx.Err() == nil; more = after != 0 {
		sessions = sessions[:0]
		if w.board.node.Look(func(v fsm.BriefView) {
			after = v.Sessions(after, seedBatchSize, func(ss api.SessionSummary) {
				sessions = append(sessions, load{ss.ID, int(ss.Holds), int(ss.Waits), v.Applied()})
			})
		}) != nil {
			return
		}
		for _, seen := range sessions {
			if seen.holds+seen.waits > 1 || seen.shown() && len(w.tally.sessions) < countedMax {
				*w.tally.session(seen.id) = seen
			}
		}
	}
}
