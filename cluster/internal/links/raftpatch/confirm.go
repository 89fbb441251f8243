package raftpatch

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/lockd-io/lockd/internal/wait"
)

// A leader that serves a read from its own state must know that it has not been deposed. After the
// read begins, it sends a heartbeat to other voters. A voter that responds with success has not
// yet voted in a later term. If a quorum does so, no other leader was elected before the read began
// (read index: Ongaro's thesis, 6.4). Raft's VerifyLeader is unsuitable because it also counts
// responses to earlier heartbeats (test/external/findings/raft-verifyleader-old-answer.sh).

const (
	// confirmPause is the delay before an unreachable voter is retried.
	confirmPause = 50 * time.Millisecond
	// hedgeAfter is how long a round relies on the voters that confirmed the last one. Asking the
	// others too costs a read half as much CPU time again, and seldom makes it faster.
	hedgeAfter = time.Millisecond
)

// confirms is the state of the latest Confirm call.
type confirms struct {
	mu     sync.Mutex             // guards the fields below
	asking map[raft.ServerID]bool // at most one heartbeat in flight per voter
	number uint64                 // sequence number of the round
	among  raft.Configuration     // the configuration whose voters count
	term   uint64
	left   int             // confirmations still needed
	agreed chan struct{}   // closed when left reaches 0
	first  []raft.ServerID // the voters that have confirmed it
}

// Confirm returns true once a quorum has confirmed that this node is still the leader of term, and
// false if ctx is done first. A later call supersedes an earlier one.
func (t *Transport) Confirm(ctx context.Context, term uint64) bool {
	among := t.layer.Members.Configuration()
	needed := quorum(among)
	//fault:read-counts-a-non-voter true
	if votes(t.layer.Self.Server(), among) {
		needed--
	}
	c := &t.confirms
	c.mu.Lock()
	c.number++
	c.among = among
	c.term = term
	c.left = needed
	c.agreed = make(chan struct{})
	agreed := c.agreed
	prompt := c.first
	c.first = nil
	t.askVoters(func(id raft.ServerID) bool { return len(prompt) < needed || slices.Contains(prompt, id) })
	alone := c.left == 0
	c.mu.Unlock()
	if alone {
		return t.layer.Leads(term)
	}
	hedge := time.NewTimer(hedgeAfter)
	defer hedge.Stop()
	for {
		select {
		case <-agreed:
			return true
		case <-hedge.C:
			c.mu.Lock()
			//fault:read-awaits-one-voter skip
			t.askVoters(func(raft.ServerID) bool { return true })
			c.mu.Unlock()
		case <-ctx.Done():
			return false
		case <-t.layer.ctx.Done():
			return false
		}
	}
}

// askVoters starts askVoter for the chosen voters, unless it is running. confirms.mu is held.
func (t *Transport) askVoters(chosen func(raft.ServerID) bool) {
	c, self := &t.confirms, t.layer.Self.Server()
	if c.asking == nil {
		c.asking = make(map[raft.ServerID]bool)
	}
	for _, s := range c.among.Servers {
		if s.Suffrage == raft.Voter && s.ID != self && !c.asking[s.ID] && chosen(s.ID) {
			c.asking[s.ID] = true
			go t.askVoter(s)
		}
	}
}

// askVoter sends heartbeats to a voter until it has responded in the latest round or is no longer a
// voter.
func (t *Transport) askVoter(s raft.Server) {
	c, self := &t.confirms, t.layer.Self
	for {
		c.mu.Lock()
		number, term := c.number, c.term
		c.mu.Unlock()
		header := raft.RPCHeader{
			ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(self.Server()), Addr: []byte(self.Raft()),
		}
		q := raft.AppendEntriesRequest{RPCHeader: header, Term: term}
		var a raft.AppendEntriesResponse
		err := t.sender.AppendEntries(s.ID, s.Address, &q, &a)
		agrees := err == nil && a.Success && a.Term == term
		busy := err == nil && !a.Success && a.Term == term // it can confirm after its write; see writing.go
		if err != nil || busy {
			wait.For(t.layer.ctx, nil, confirmPause)
		}

		c.mu.Lock()
		latest, voter := number == c.number, votes(s.ID, c.among)
		//fault:voter-confirms-twice !slices.Contains(c.first, s.ID) -> true
		if agrees && latest && voter && c.left > 0 && !slices.Contains(c.first, s.ID) {
			c.first = append(c.first, s.ID)
			c.left--
			if c.left == 0 {
				close(c.agreed)
			}
		}
		over := latest && !busy || !voter
		c.asking[s.ID] = !over
		c.mu.Unlock()
		if over {
			return
		}
	}
}
