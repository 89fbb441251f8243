package machine

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// pollTimeout is how long a node waits for the other voters' responses before it polls again.
	pollTimeout = time.Second
	// pollRetryDelay is the delay after a round without a quorum.
	pollRetryDelay = 100 * time.Millisecond
)

// Voters gives access to the nodes that resolve a mismatch.
type Voters struct {
	Self string
	IDs  func() []string // returns all voters
	// AskTakes is how long Ask can take over the longest link. A poll waits at least that long.
	AskTakes time.Duration
	// Ask sends this node's hash to a voter and returns the voter's.
	Ask func(ctx context.Context, voter string, own fsm.Check) (Statement, error)
	// Digest returns a voter's state digest at an index, or an error if the voter has none.
	Digest func(ctx context.Context, voter string, at api.Index) (uint64, error)
}

// ResolveMismatches polls the other voters during each mismatch until a quorum agrees or disagrees
// with this node. If a quorum disagrees, the node fails. It runs until ctx ends.
func (m *Machine) ResolveMismatches(ctx context.Context, voters Voters) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for ctx.Err() == nil {
		d := m.Mismatch()
		if d == nil {
			select {
			case <-m.mismatched:
			case <-ctx.Done():
			}
			continue
		}
		m.Logger.Error("not serving until a quorum confirms this node's state", "why", d.Why)
		for last := undecided; m.Mismatch() != nil && !m.Failed() && ctx.Err() == nil; {
			now := m.decide(m.ask(ctx, voters, &requests))
			if now == unwitnessed && last != unwitnessed {
				m.Logger.Error("all voters agree, but clients were served from a different state: " +
					"roll all nodes back to the previous version")
			}
			last = now
			wait.For(ctx, d.Resolved, pollRetryDelay)
		}
		if m.Failed() {
			return
		}
	}
}

// A tally holds the voters' responses so far.
type tally struct {
	voters    int
	agree     []string
	disagree  []string
	agreed    api.Index // the lowest index at which one agreed
	witnesses int       // those that agree and are witnesses; see Mismatch
}

// A quorumResult is the conclusion from a tally.
type quorumResult uint8

const (
	undecided   quorumResult = iota
	confirmed                // a quorum of witnesses agrees with this node
	diverged                 // a quorum disagrees with this node
	unwitnessed              // all agree, but clients may have got other responses
)

// count records a voter that agrees.
func (c *tally) count(voter string, witness bool) {
	c.agree = append(c.agree, voter)
	//fault:replay-is-a-witness true
	if witness {
		c.witnesses++
	}
}

func (c *tally) result() quorumResult {
	switch majority := c.voters/2 + 1; {
	case len(c.disagree) >= majority:
		return diverged
	case c.witnesses >= majority && c.voters > 1:
		return confirmed
	case len(c.agree) == c.voters && c.voters > 0:
		return unwitnessed
	}
	return undecided
}

// ask polls the other voters concurrently, and returns when their responses are decisive or time
// out. Outstanding requests continue, because a diverged node must learn that it has diverged.
func (m *Machine) ask(ctx context.Context, voters Voters, requests *sync.WaitGroup) tally {
	type response struct {
		from string
		Statement
		err error
	}
	ids := voters.IDs()
	own := m.Facts().Chain
	d := m.Mismatch()
	responses := make(chan response, len(ids))
	c := tally{voters: len(ids), agreed: own.Index}
	for _, id := range ids {
		if id == voters.Self {
			c.count(id, d == nil || d.witness)
			continue
		}
		requests.Go(func() {
			statement, err := voters.Ask(ctx, id, own)
			responses <- response{id, statement, err}
		})
	}
	late := time.NewTimer(max(pollTimeout, voters.AskTakes))
	defer late.Stop()
	for range len(ids) - len(c.agree) {
		if c.result() != undecided {
			break
		}
		select {
		case a := <-responses:
			if a.err == nil {
				m.add(&c, a.from, a.Statement)
			}
		case <-late.C:
			return c
		}
	}
	return c
}

// add records a voter's response.
func (m *Machine) add(c *tally, voter string, statement Statement) {
	same, known := m.agrees(statement.Check)
	d := m.Mismatch()
	switch {
	case !known || d == nil:
	case !same:
		c.disagree = append(c.disagree, voter)
	case statement.Index >= d.from:
		c.count(voter, statement.Witness)
		c.agreed = min(c.agreed, statement.Index)
	}
}

// decide acts on a tally and returns its result.
func (m *Machine) decide(c tally) quorumResult {
	d, v := m.Mismatch(), c.result()
	if d == nil {
		return v
	}
	slices.Sort(c.agree)
	slices.Sort(c.disagree)
	switch v {
	case confirmed:
		if m.resolve(c.agreed) {
			m.Logger.Warn("a quorum confirmed this node's state; serving again", "agree", c.agree, "disagree", c.disagree)
		}
	case diverged:
		m.Fail(fmt.Errorf("%w: %s have a different state: %w", failure.ErrDiverged, strings.Join(c.disagree, ", "), d.Why))
	case undecided, unwitnessed:
		// The mismatch remains.
	}
	return v
}
