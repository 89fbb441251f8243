package forward

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm"
)

// A pending command is answered in one of three ways, whichever comes first: by an outcome that
// the leader returned, by this node applying the entry, or (except for acquires) by a snapshot
// that was installed in place of the entry.

// answers collects answers while PendingCommands is locked; they are delivered after unlocking.
type answers struct {
	callers []*caller
	results []fsm.Result
	err     error
}

func (a *answers) add(c *caller, r fsm.Result) {
	for ; c != nil; c = c.next {
		a.callers = append(a.callers, c)
		a.results = append(a.results, r)
	}
}

// failAll replaces every answer by ErrUnknown: the node has failed, and its state cannot be
// trusted.
func (a *answers) failAll(why error) {
	clear(a.results)
	a.err = OutcomeUnknown(why)
}

// deliver calls every caller, and empties a for the next use.
func (a *answers) deliver() {
	for i, c := range a.callers {
		a.callers[i] = nil
		c.answer(a.results[i], a.err)
	}
	a.callers, a.results, a.err = a.callers[:0], a.results[:0], nil
}

// fromLeader handles outcomes that the leader returned. tags say which command each of them
// answers, and in which entry. Waiting until this node applies the entry would be slower: raft
// tells a follower that an entry is committed only with the next append, which an idle leader
// sends up to 100 ms later. When this node applies the entry, Applied compares the results.
func (p *PendingCommands) fromLeader(outcomes []fsm.Outcome, tags []tag, to *answers) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range outcomes {
		o := &outcomes[i]
		w := p.byKey[o.Key]
		if o.Kind != fsm.OutcomeResponse || w == nil || w.answered || w.sum != tags[i].sum {
			continue
		}
		if at := tags[i].at; at > 0 && at <= max(w.after, p.applied) {
			continue // the answer to an earlier copy: the own apply has answered that
		}
		p.noteAnswer(w)
		p.answeredAt = max(p.answeredAt, tags[i].at)
		p.unlink(w)
		if w.view != nil {
			continue // the command is in the log: wait until it is applied here, without sending it again
		}
		to.add(w.callers, o.Result)
		w.answered, w.result, w.at, w.pos, w.callers = true, o.Result, tags[i].at, o.Pos, nil
		if w.at == 0 {
			p.drop(w) // it never entered the log: no apply will follow
		}
	}
}

// AnsweredAt is the latest entry whose outcome was delivered before this node may have applied it; 0 if there is none.
func (p *PendingCommands) AnsweredAt() fsm.Index {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.answeredAt
}

// Applied implements machine.Callers. It handles the outcomes of an entry that this node has applied. sum returns the checksum
// of the command at a position in the entry; view returns the state after it, for reads. Answer delivers the answers.
//
// It returns an error if the leader returned a different result for the same position of the same
// entry. Only these can be compared: copies of a command may be in several entries, or several
// times in one, and their results may differ.
func (p *PendingCommands) Applied(at fsm.Index, outcomes []fsm.Outcome, sum func(int) uint32, view func() *fsm.View) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied = at
	if len(p.byKey) == 0 {
		return nil
	}
	var frozen *fsm.View
	for i := range outcomes {
		o := &outcomes[i]
		w := p.byKey[o.Key]
		if o.Kind != fsm.OutcomeResponse || w == nil || w.sum != sum(o.Pos) {
			continue
		}
		if w.answered {
			if at != w.at || o.Pos != w.pos {
				continue
			}
			if w.result != o.Result {
				return fmt.Errorf("the leader answered %v with %+v, here it is %+v", o.Key, w.result, o.Result)
			}
			p.drop(w)
			continue
		}
		if at <= w.after {
			continue // the answer to an earlier copy
		}
		if w.view != nil {
			if frozen == nil {
				frozen = view()
			}
			*w.view = frozen
		}
		p.noteAnswer(w)
		p.applyAnswers.add(w.callers, o.Result)
		p.drop(w)
	}
	return nil
}

// Restored implements machine.Callers. It handles a snapshot that was installed in place of entries. This node never applies
// those entries, so it looks up the answers in the new state. Commands that the state does not
// know stay pending, and are sent again.
//
// Acquires always stay pending. Their sender assumes that the session was renewed at the time of
// the answer. That is true for an answer from the log, since every command in an entry renews its
// session, even a repeat. It is not true for an answer from the state: the wait may have ended
// long after the session was last renewed. (Acquires by a value never wait, but are not told apart here.)
func (p *PendingCommands) Restored(at fsm.Index, lookup func(fsm.Key) (fsm.Outcome, fsm.Found)) {
	p.fromSnapshot(at, lookup)
	p.resend(snapshotInstalled)
}

func (p *PendingCommands) fromSnapshot(at fsm.Index, lookup func(fsm.Key) (fsm.Outcome, fsm.Found)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.applied = at
	for _, w := range p.byKey {
		switch {
		case w.answered:
			if w.at <= at {
				p.drop(w)
			}
		case w.view != nil:
			if w.next == nil {
				p.link(w) // the snapshot may have replaced its entry: read again
			}
		case w.op == fsm.OpAcquire:
		default:
			if o, found := lookup(w.key); found != fsm.NotFound {
				p.applyAnswers.add(w.callers, o.Result)
				p.drop(w)
			}
		}
	}
}

// Answer implements machine.Callers. It delivers the answers that Applied or Restored has found;
// if the node has failed, all of them are ErrUnknown.
func (p *PendingCommands) Answer(failed error) {
	if failed != nil {
		p.applyAnswers.failAll(failed)
	}
	p.applyAnswers.deliver()
}
