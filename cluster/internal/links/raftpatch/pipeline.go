package raftpatch

import (
	"sync"

	"github.com/hashicorp/raft"
)

const (
	// writesInFlightMax limits a pipeline's requests that have entries. Each costs the member an
	// fsync, so further entries wait, and share the next request.
	writesInFlightMax = 2
	// requestsInFlightMax includes the empty requests that Raft sends every 50 to 100 ms. On a slow
	// network they would fill a short pipeline, and an entry would wait a round trip to be sent.
	requestsInFlightMax = 32
)

// A pipeline keeps several requests to one member in flight.
//
// Raft stops reading responses after the first failure. If it sends again before it also stops
// sending, hashicorp/raft 1.7.3 blocks forever on the full pipeline: the member gets no more
// entries from this leader, and the node cannot be closed. So the pipeline closes after a failed
// response, and Raft falls back to single requests.
type pipeline struct {
	raft.AppendPipeline
	t         *Transport
	to        raft.ServerID
	responses chan raft.AppendFuture
	writes    chan struct{} // a slot for each request with entries in flight
	closed    chan struct{}
	once      sync.Once
}

// AppendEntriesPipeline implements raft.Transport. A lagging member gets single requests instead,
// which Raft sends back to back until the member has every entry that existed at the first request.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	if !t.isCaughtUp(id) {
		return nil, raft.ErrPipelineReplicationNotSupported // Raft retries later
	}
	under, err := t.sender.AppendEntriesPipeline(id, at)
	if err != nil {
		return nil, err
	}
	return newPipeline(under, t, id), nil
}

func newPipeline(under raft.AppendPipeline, t *Transport, to raft.ServerID) *pipeline {
	p := &pipeline{
		AppendPipeline: under, t: t, to: to, responses: make(chan raft.AppendFuture), closed: make(chan struct{}),
		writes: make(chan struct{}, writesInFlightMax),
	}
	go p.relay()
	return p
}

// AppendEntries implements raft.AppendPipeline. After an error, Raft falls back to single requests.
func (p *pipeline) AppendEntries(
	q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse,
) (raft.AppendFuture, error) {
	if len(q.Entries) > 0 {
		select {
		case p.writes <- struct{}{}:
		case <-p.closed:
			return nil, raft.ErrPipelineShutdown
		}
		p.t.fill(p.to, q)
	}
	p.t.boundSent(q)
	if p.t.withholds(p.to, q) {
		return nil, errWithheld
	}
	future, err := p.AppendPipeline.AppendEntries(q, a)
	if err == nil {
		p.rest(q)
	}
	return future, err
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.responses }

// relay forwards responses to Raft until one is a failure or the pipeline is closed.
func (p *pipeline) relay() {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			last := !f.Response().Success // Success is also false after an error
			if !last && len(f.Request().Entries) > 0 {
				p.t.layer.update(p.to, func(c *followerState) { c.recordStored(f.Request()) })
				<-p.writes
			}
			select {
			case p.responses <- f:
			case <-p.closed:
				return
			}
			if last {
				_ = p.Close()
				return
			}
		case <-p.closed:
			return
		}
	}
}

// Close implements raft.AppendPipeline.
func (p *pipeline) Close() error {
	p.once.Do(func() { close(p.closed) })
	return p.AppendPipeline.Close()
}
