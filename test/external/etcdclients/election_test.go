//go:build external

package etcdclients

import (
	"context"

	"go.etcd.io/etcd/client/v3/concurrency"
)

func electionTrials() []trial {
	return []trial{
		{"election: no leader", electionNobody, inOrder},
		{"election: campaign, proclaim, resign", electionLead, inOrder},
		{"election: the leader campaigns again with another value", electionAgain, inOrder},
		{"election: proclaim and resign after resigning", electionAfterResign, inOrder},
		{"election: a candidate waits until the leader resigns", electionWait, inOrder},
		{"election: a waiting candidate gives up", electionCancel, inOrder},
		{"election: the leader's lease is revoked", electionLost, inOrder},
		{"election: an observer, from before the first leader on", electionObserve, inOrder},
		{"election: an observer who comes later", electionObserveLate, inOrder},
		{"election: another client resigns for the leader", electionResume, inOrder},
	}
}

func (p *probe) election() (*concurrency.Session, *concurrency.Election) {
	p.t.Helper()
	s := p.session(60)
	return s, concurrency.NewElection(s, p.prefix+"e")
}

// leader records the current leader's proclaimed value.
func (p *probe) leader(e *concurrency.Election) {
	r, err := e.Leader(p.ctx)
	if err != nil {
		p.say("leader", err)
		return
	}
	p.say("leader", string(r.Kvs[0].Value))
}

func electionNobody(p *probe) {
	_, e := p.election()
	p.leader(e)
	p.say("proclaim", e.Proclaim(p.ctx, "x"))
	p.say("resign", e.Resign(p.ctx))
}

func electionLead(p *probe) {
	_, e := p.election()
	p.say("campaign", e.Campaign(p.ctx, "one"), e.Key())
	p.leader(e)
	p.say("proclaim", e.Proclaim(p.ctx, "two"))
	p.leader(e)
	p.say("resign", e.Resign(p.ctx))
	p.leader(e)
}

func electionAgain(p *probe) {
	_, e := p.election()
	for _, value := range []string{"one", "two"} {
		p.say("campaign", e.Campaign(p.ctx, value), revision(e.Rev()))
		p.leader(e)
	}
}

func electionAfterResign(p *probe) {
	_, e := p.election()
	p.check(e.Campaign(p.ctx, "one"))
	p.check(e.Resign(p.ctx))
	p.say("proclaim", e.Proclaim(p.ctx, "two"))
	p.say("resign", e.Resign(p.ctx))
}

func electionWait(p *probe) {
	_, first := p.election()
	_, second := p.election()
	p.check(first.Campaign(p.ctx, "one"))
	b := p.start("second", func() error { return second.Campaign(p.ctx, "two") })
	p.queued(2)
	b.still()
	p.leader(second)
	p.check(first.Resign(p.ctx))
	b.end()
	p.leader(first)
}

func electionCancel(p *probe) {
	_, first := p.election()
	_, second := p.election()
	p.check(first.Campaign(p.ctx, "one"))
	ctx, cancel := context.WithCancel(p.ctx)
	b := p.start("second", func() error { return second.Campaign(ctx, "two") })
	p.watched()
	cancel()
	b.end()
	p.keys()
}

func electionLost(p *probe) {
	s, first := p.election()
	_, second := p.election()
	p.check(first.Campaign(p.ctx, "one"))
	b := p.start("second", func() error { return second.Campaign(p.ctx, "two") })
	p.queued(2)
	p.revoke(s.Lease())
	b.end()
	p.say("proclaim by the first", first.Proclaim(p.ctx, "three"))
	p.say("resign by the first", first.Resign(p.ctx))
	p.leader(first)
}

// observe returns a function that records the next leader that the observer sees.
func (p *probe) observe(e *concurrency.Election) (next func()) {
	seen := e.Observe(p.ctx)
	return func() {
		p.t.Helper()
		r, ok := <-seen
		if !ok {
			p.t.Fatal("the observer ended")
		}
		p.say("seen", string(r.Kvs[0].Value), "at", revision(r.Kvs[0].ModRevision))
	}
}

func electionObserve(p *probe) {
	_, first := p.election()
	_, second := p.election()
	next := p.observe(second)
	p.check(first.Campaign(p.ctx, "one"))
	next()
	p.check(first.Proclaim(p.ctx, "two"))
	next()
	b := p.start("second", func() error { return second.Campaign(p.ctx, "three") })
	p.queued(2)
	p.check(first.Resign(p.ctx))
	b.end()
	next()
}

func electionObserveLate(p *probe) {
	_, e := p.election()
	p.check(e.Campaign(p.ctx, "one"))
	p.check(e.Proclaim(p.ctx, "two"))
	next := p.observe(e)
	next()
	p.check(e.Resign(p.ctx))
	p.check(e.Campaign(p.ctx, "three"))
	next()
}

func electionResume(p *probe) {
	s, first := p.election()
	p.check(first.Campaign(p.ctx, "one"))
	again := concurrency.ResumeElection(s, p.prefix+"e", first.Key(), first.Rev())
	p.say("proclaim", again.Proclaim(p.ctx, "two"))
	p.say("resign", again.Resign(p.ctx))
	p.keys()
}
