package overview

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// run makes summaries until ctx ends. It never waits for changes, which may come thousands of times
// a second: it fetches them from time to time.
func (b *Board) run(ctx context.Context) {
	w := newWork(b)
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
			w.tally.fade()
		}
		if due || b.lacks() {
			b.publish(ctx, w.summarize(ctx))
		}
	}
}

// A work is what the goroutine of a board has.
type work struct {
	board   *Board
	tally   *tally
	changes Changes // nil if the node gives none
	buffer  []fsm.Change
}

func newWork(b *Board) *work {
	return &work{board: b, tally: newTally(), buffer: make([]fsm.Change, 0, changesAtOnce)}
}

// fetch counts the changes since the last call. If some were missed, the rates of that time are too low.
func (w *work) fetch() {
	if w.changes != nil {
		err := drain(w.changes, w.tally, w.buffer)
		if !errors.Is(err, errMissed) {
			return
		}
		w.changes.Close()
		w.changes = nil
	}
	if changes, err := w.board.node.Follow(0); err == nil {
		w.changes = changes
	}
}

// errMissed: more changes came than the node keeps.
var errMissed = errors.New("changes were missed")

// drain counts the changes that there are, without waiting for others.
func drain(changes Changes, t *tally, buffer []fsm.Change) error {
	now, cancel := context.WithCancel(context.Background())
	cancel()
	for {
		batch, err := changes.Next(now, buffer[:0])
		for i := range batch {
			t.add(&batch[i])
		}
		clear(batch) // so that no name is kept
		switch {
		case errors.Is(err, context.Canceled):
			return nil
		case errors.Is(err, backend.ErrClosed):
			return err
		case err != nil:
			return fmt.Errorf("%w: %w", errMissed, err)
		case len(batch) < changesAtOnce/2:
			return nil
		}
	}
}

// seed learns which names and sessions there are, in small steps. Later changes tell the rest. If
// there are too many, those without a queue, and with one lock, are left out.
func (w *work) seed(ctx context.Context) {
	var names []nameCount
	for after, more := "", true; more && ctx.Err() == nil; more = after != "" {
		names = names[:0] // they are counted outside of Look, since that may take longer
		if w.board.node.Look(func(v fsm.BriefView) {
			after = v.Names(after, seedAtOnce, func(name string, grants, waits uint32) {
				names = append(names, nameCount{name: name, held: int(grants), waits: int(waits), read: v.Applied()})
			})
		}) != nil {
			return
		}
		for _, seen := range names {
			if seen.waits > 0 || len(w.tally.names) < countedMax {
				n := w.tally.name(seen.name)
				n.held, n.waits, n.read = seen.held, seen.waits, seen.read
			}
		}
	}
	var sessions []load
	for after, more := fsm.SessionID(0), true; more && ctx.Err() == nil; more = after != 0 {
		sessions = sessions[:0]
		if w.board.node.Look(func(v fsm.BriefView) {
			after = v.Sessions(after, seedAtOnce, func(ss fsm.SessionSummary) {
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
