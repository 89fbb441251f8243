package rafttransport

import (
	"sync"

	"github.com/hashicorp/raft"
)

// A pipeline has several requests to one member under way at a time.
//
// Raft stops reading answers after one that is not a success. If it sends again before it stops sending, too, hashicorp/raft 1.7.3 waits for ever
// for room in its pipeline: the member gets no more entries from this leader, and the node cannot be closed. So the pipeline
// ends with such an answer, and raft goes on with single requests.
type pipeline struct {
	raft.AppendPipeline
	t       *Transport
	to      raft.ServerID
	answers chan raft.AppendFuture
	closed  chan struct{}
	once    sync.Once
}

// AppendEntriesPipeline implements raft.Transport. A member that has to catch up gets single requests, which raft sends without a pause until the
// member has all entries that the log had at the first one.
func (t *Transport) AppendEntriesPipeline(id raft.ServerID, at raft.ServerAddress) (raft.AppendPipeline, error) {
	if !t.isLevel(id) {
		return nil, raft.ErrPipelineReplicationNotSupported // raft tries again
	}
	under, err := t.sender.AppendEntriesPipeline(id, at)
	if err != nil {
		return nil, err
	}
	return newPipeline(under, t, id), nil
}

func newPipeline(under raft.AppendPipeline, t *Transport, to raft.ServerID) *pipeline {
	p := &pipeline{AppendPipeline: under, t: t, to: to, answers: make(chan raft.AppendFuture), closed: make(chan struct{})}
	go p.pass()
	return p
}

// AppendEntries implements raft.AppendPipeline. After an error, raft goes on with single requests.
func (p *pipeline) AppendEntries(q *raft.AppendEntriesRequest, a *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	p.t.boundSent(q)
	p.t.fill(q)
	if p.t.withholds(p.to, q) {
		return nil, errWithheld
	}
	return p.AppendPipeline.AppendEntries(q, a)
}

// Consumer implements raft.AppendPipeline.
func (p *pipeline) Consumer() <-chan raft.AppendFuture { return p.answers }

// pass passes answers on to raft until one is not a success, or the pipeline is closed.
func (p *pipeline) pass() {
	for {
		select {
		case f := <-p.AppendPipeline.Consumer():
			last := !f.Response().Success // also if there was an error
			if !last {
				p.t.noteStored(p.to, f.Request())
			}
			select {
			case p.answers <- f:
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
