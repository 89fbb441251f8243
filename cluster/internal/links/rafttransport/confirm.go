package rafttransport

import (
	"context"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// A leader that reads its own state must know that nobody has replaced it. After the read has begun, it sends the other voters a heartbeat of its term.
// Whoever answers with success has not voted in a later term yet. If that is a majority, no other leader was elected before the read began (read index:
// Ongaro's thesis, 6.4). raft's VerifyLeader also counts answers to earlier heartbeats (findings/raft-verifyleader-old-answer.sh).

// confirmPause is how long a voter is not asked that could not be reached.
const confirmPause = 50 * time.Millisecond

// confirms is the state of the latest call of Confirm.
type confirms struct {
	mu     sync.Mutex             // guards the fields below
	asking map[raft.ServerID]bool // one heartbeat to each at a time
	number uint64                 // of the question
	among  raft.Configuration     // whose voters count
	term   uint64
	left   int           // how many more have to agree
	agreed chan struct{} // closed when that is 0
}

// Confirm returns true when a majority has said that it still follows this node as the leader of a term, and false when ctx ends. A second call
// takes the place of the first.
func (t *Transport) Confirm(ctx context.Context, term uint64) bool {
	among, voters := t.layer.Configuration(), 0
	for _, s := range among.Servers {
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	c := &t.confirms
	c.mu.Lock()
	c.number++
	c.among, c.term, c.left, c.agreed = among, term, voters/2, make(chan struct{})
	agreed := c.agreed
	if c.asking == nil {
		c.asking = make(map[raft.ServerID]bool)
	}
	for _, s := range among.Servers {
		if s.Suffrage == raft.Voter && s.ID != t.layer.Self.Server() && !c.asking[s.ID] {
			c.asking[s.ID] = true
			go t.askVoter(s)
		}
	}
	alone := c.left == 0
	c.mu.Unlock()
	if alone {
		return t.layer.Leads(term)
	}
	select {
	case <-agreed:
		return true
	case <-ctx.Done():
	case <-t.layer.ctx.Done():
	}
	return false
}

// askVoter asks a voter until it has answered the latest question, or has no vote any more.
func (t *Transport) askVoter(s raft.Server) {
	c, self := &t.confirms, t.layer.Self
	for {
		c.mu.Lock()
		number, term := c.number, c.term
		c.mu.Unlock()
		header := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self.Server()), Addr: []byte(self.Raft())}
		q := raft.AppendEntriesRequest{RPCHeader: header, Term: term}
		var a raft.AppendEntriesResponse
		err := t.sender.AppendEntries(s.ID, s.Address, &q, &a)
		agrees := err == nil && a.Success && a.Term == term
		busy := err == nil && !a.Success && a.Term == term // it will know when it has written: see writing.go
		if err != nil || busy {
			wait.For(t.layer.ctx, nil, confirmPause)
		}

		c.mu.Lock()
		latest := number == c.number
		if agrees && latest && c.left > 0 {
			if c.left--; c.left == 0 {
				close(c.agreed)
			}
		}
		over := latest && !busy || !votes(s.ID, c.among)
		c.asking[s.ID] = !over
		c.mu.Unlock()
		if over {
			return
		}
	}
}
