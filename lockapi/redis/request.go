package redis

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

// asker returns a's place among the waiters, for a request with the id that is sent now.
//
// A reader waits for every writer that has waited longer, or a stream of readers would keep a
// writer out forever. It passes later writers, so those cannot do the same to it. A nested reader
// passes all: a writer might be waiting for a grant that encloses it, in any process.
func (a *acquire) asker(id string, now time.Duration) asker {
	//fault:redis-readers-starve-writer a.reader == yieldingReader -> false
	from := asker{yields: a.reader == yieldingReader, waited: now - a.began, claim: a.claim}
	switch a.waiting {
	case waitsInQueue:
		from.who = id
	case waitsUnqueued:
		from.who = someOthers
	case waitsNever:
	}
	return from
}

// request acquires names in Redis, unless the only name was already handed off to a. It returns the
// id and a time before the keys were set. Each attempt uses a new id.
func (b *Backend) request(
	a *acquire, missing []api.LockSpec,
) (id string, sent time.Duration, taken acquireReply, err error) {
	for attempt := 1; ; attempt++ {
		b.mu.Lock()
		p := b.identify(a)
		b.mu.Unlock()
		// Otherwise the script replaces a predecessor's owner or token.
		//fault:redis-heir-keeps-earlier-token p.drawn >= a.began -> true
		if p.handedOff() && p.shown == a.shown && p.drawn >= a.began {
			s := b.masters[0]
			//fault:redis-handoff-after-restart s.mayGrant(b.ctx, s.prefix+missing[0].Name, a.claim) -> error(nil)
			if err = s.mayGrant(b.ctx, s.prefix+missing[0].Name, a.claim); err != nil {
				return p.id, p.since, acquireReply{}, s.labeled(err)
			}
			return p.id, p.since, acquireReply{tokens: []api.Token{p.handed}, drawn: p.drawn}, nil
		}
		sent, taken, err = b.ask(a, &p, missing)
		if err == nil && len(b.masters) > 1 {
			b.warnOfRefusal()
		}
		if err == nil && len(b.masters) > 1 && b.now()-sent > min(a.session.life-a.session.spare, acquireTimeout) {
			// Between the two rounds, the keys might have expired and gone to a higher token, or
			// another reader's claim to the same token might have expired.
			return p.id, sent, acquireReply{}, context.DeadlineExceeded
		}
		if err != nil || taken.refusal.Status != api.StatusBusy || !taken.split || attempt == attemptsMax {
			return p.id, sent, taken, err
		}
		wait.For(b.ctx, nil, rand.N(attemptBackoff))
	}
}

// ask sends one attempt of request, and returns a time before it. A position that a has inherited
// might have been handed the lock before a began. Other locks might have returned higher tokens
// since, so that token is replaced. The script does that only once, however often it arrives.
func (b *Backend) ask(a *acquire, p *position, missing []api.LockSpec) (sent time.Duration, t acquireReply, err error) {
	//fault:redis-heir-keeps-earlier-token p.drawn < a.began -> false
	isEarly := p.drawn < a.began
	var stale api.Token
	if isEarly && p.handedOff() {
		stale = p.handed
	}
	for {
		sent = b.now()
		from := a.asker(p.id, sent)
		from.stale = stale
		t, err = b.masters.acquire(b.ctx, p.id, missing, a.session.life, from, a.shown)
		switch {
		case err != nil:
		case t.refusal.Status == api.StatusBusy && from.who != "" && len(b.masters) == 1:
			b.subscriptions[0].noteSeen(!t.unseen, sent)
		case t.refusal.Status != 0:
		case stale != 0:
			t.drawn, t.redrawn = sent, true
		case isEarly:
			stale = t.tokens[0]
			continue
		default:
			t.drawn = p.drawn
		}
		return sent, t, err
	}
}

// describeForeign names a key that blocks a lock, but is not lockd's.
func describeForeign(key string) string {
	const shownMax = 100 // in characters
	return fmt.Sprintf("another program's Redis key %.*q (keep locks apart with ?prefix= in the URL)", shownMax, key)
}

// noteForeign records whether a waits for another program's key, for the error that ends the wait.
// A key that never expires is unlikely to be a lock, so the first one is logged too.
func (b *Backend) noteForeign(a *acquire, missing []api.LockSpec, t *acquireReply) {
	blamed, _ := t.refusal.Blamed()
	for i := range missing {
		var why error
		if a.waiting != waitsNever && i == blamed && (t.reason == reasonForeign || t.reason == reasonData) {
			why = errors.New("waiting for " + describeForeign(b.masters[0].prefix+missing[i].Name))
			if t.reason == reasonData {
				b.warnOfData.Do(func() { b.trouble.Warn(why.Error()) })
			}
		}
		b.trouble.Note(workForeign(missing[i].Name), why)
	}
}
