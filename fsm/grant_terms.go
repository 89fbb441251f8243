package fsm

import (
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
)

// terms holds a grant's rarely used fields, kept separate because there can be millions of grants.
// It is immutable.
type terms struct {
	key          api.Nonce             // idempotency key of an acquire on behalf of another
	proof        credential.Credential // Command.Proof; an upgrade keeps it
	minUntil     api.Instant           // when its MinHold ends; 0 if it has none
	inheritedMin api.Instant           // the latest MinHold end inherited from ended grants of its hold
	span         api.Duration          // the duration for which until was last set; the client can extend by as much again
	// former is the grant before an upgrade, or nil.
	former *former
	// identity is charged for the grant. Its plain grants share their terms.
	identity *identity
	doubt    doubt
}

// A doubt is a reason why a grant without a session might have no holder that knows of it. It ends
// when the holder sets the grant's deadline.
type doubt uint8

const (
	doubtNone       doubt = iota
	doubtCarried          // it is from a backup
	doubtOneAttempt       // it is a manual hold that only the attempt that took it can have reported
)

var noTerms = &terms{}

// newTerms returns the terms of a request's new grant, which has the deadline until.
func (s *State) newTerms(r *request, until api.Instant) *terms {
	t := terms{key: r.key, span: s.spanTo(until), identity: r.identity}
	t.proof = credential.Of(r.proof)
	if r.manual != nil {
		t.doubt = doubtOneAttempt
	}
	if r.minHold > 0 {
		t.minUntil = s.now.Add(r.minHold)
	}
	return s.terms.keep(t)
}

// A termsCache lets an identity's grants share their terms. It is derived state, which no View
// reads.
type termsCache map[*identity]*sharedTerms

func (c termsCache) evict(i *identity) { delete(c, i) }

// keep returns a pointer to terms equal to t, shared if possible.
func (c termsCache) keep(t terms) *terms {
	switch {
	case t == terms{}:
		return noTerms
	case t.identity != nil && t == terms{span: t.span, identity: t.identity}:
		shared := c[t.identity]
		if shared == nil {
			shared = &sharedTerms{untimed: terms{identity: t.identity}}
			c[t.identity] = shared
		}
		return shared.withSpan(t.span)
	}
	kept := t // allocate only on this path
	return &kept
}

// sharedSpansMax is the number of distinct TTLs for which an identity's grants share terms. Each
// new grant searches them all.
const sharedSpansMax = 4

// sharedTerms caches the terms of an identity's plain grants, which have at most a deadline. A
// program uses few distinct TTLs, so the most recent ones cover most grants.
type sharedTerms struct {
	untimed terms
	timed   [sharedSpansMax]*terms
	oldest  int // index into timed
}

// withSpan returns the terms of a plain grant. A span of 0 means no deadline.
func (p *sharedTerms) withSpan(span api.Duration) *terms {
	if span == 0 {
		return &p.untimed
	}
	for _, t := range &p.timed {
		if t != nil && t.span == span {
			return t
		}
	}
	t := &terms{span: span, identity: p.untimed.identity}
	p.timed[p.oldest], p.oldest = t, (p.oldest+1)%sharedSpansMax
	return t
}
