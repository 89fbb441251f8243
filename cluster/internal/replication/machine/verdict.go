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
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// answersWithin is how long a node waits for the answers of the others before it asks again.
	answersWithin = time.Second
	// askAgainAfter is how long it waits after a round without a majority.
	askAgainAfter = 100 * time.Millisecond
)

// Voters are the nodes that decide who is right.
type Voters struct {
	Self string
	IDs  func() []string // of all voters
	// Ask tells a voter what this node says, and returns what the voter says.
	Ask func(ctx context.Context, voter string, own fsm.Check) (Statement, error)
	// Digest asks a voter for the digest of its state after an entry. It returns an error if the voter has none.
	Digest func(ctx context.Context, voter string, at fsm.Index) (uint64, error)
}

// SettleDoubts runs until ctx ends. When this node is in doubt, it asks the other voters until a majority agrees with it or
// contradicts it. In the latter case it fails.
func (m *Machine) SettleDoubts(ctx context.Context, voters Voters) {
	var questions sync.WaitGroup
	defer questions.Wait()
	for ctx.Err() == nil {
		d := m.Doubt()
		if d == nil {
			select {
			case <-m.doubted:
			case <-ctx.Done():
			}
			continue
		}
		m.Logger.Error("answering nobody until a majority has the same state", "why", d.Why)
		for last := undecided; m.Doubt() != nil && !m.Failed() && ctx.Err() == nil; {
			now := m.decide(m.ask(ctx, voters, &questions))
			if now == unfounded && last != unfounded {
				m.Logger.Error("all voters have the same state, but clients were answered from another one: " +
					"start on all nodes the version of this program that ran before")
			}
			last = now
			wait.For(ctx, d.Settled, askAgainAfter)
		}
		if m.Failed() {
			return
		}
	}
}

// A count is what the voters have said so far.
type count struct {
	voters    int
	agree     []string
	contrary  []string
	agreed    fsm.Index // the first of the entries about which they agree
	witnessed bool      // one of those who agree has applied the disputed entries when they were committed
}

// A verdict is what follows from a count.
type verdict uint8

const (
	undecided verdict = iota
	right             // a majority agrees with this node
	wrong             // a majority contradicts this node
	unfounded         // all agree, but not with what clients were told; only an operator can help
)

func (c *count) verdict() verdict {
	switch majority := c.voters/2 + 1; {
	case len(c.contrary) >= majority:
		return wrong
	case len(c.agree) >= majority && c.witnessed && c.voters > 1:
		return right
	case len(c.agree) == c.voters && c.voters > 0:
		return unfounded
	}
	return undecided
}

// ask asks all other voters at once, and returns when the answers decide, or when no more are to be expected soon. The
// remaining questions go on: whoever is wrong must hear of it.
func (m *Machine) ask(ctx context.Context, voters Voters, questions *sync.WaitGroup) count {
	type answer struct {
		from string
		Statement
		err error
	}
	ids, own, d := voters.IDs(), m.Facts().Chain, m.Doubt()
	answers := make(chan answer, len(ids))
	c := count{voters: len(ids), agreed: own.Index}
	for _, id := range ids {
		if id == voters.Self {
			c.agree, c.witnessed = append(c.agree, id), d == nil || d.witness
			continue
		}
		questions.Go(func() {
			said, err := voters.Ask(ctx, id, own)
			answers <- answer{id, said, err}
		})
	}
	late := time.NewTimer(answersWithin)
	defer late.Stop()
	for range len(ids) - len(c.agree) {
		if c.verdict() != undecided {
			break
		}
		select {
		case a := <-answers:
			if a.err == nil {
				m.add(&c, a.from, a.Statement)
			}
		case <-late.C:
			return c
		}
	}
	return c
}

// add adds what a voter has said.
func (m *Machine) add(c *count, voter string, said Statement) {
	same, known := m.agrees(said.Check)
	d := m.Doubt()
	switch {
	case !known || d == nil:
	case !same:
		c.contrary = append(c.contrary, voter)
	case said.Index >= d.from:
		c.agree = append(c.agree, voter)
		c.agreed = min(c.agreed, said.Index)
		c.witnessed = c.witnessed || said.Witness
	}
}

// decide does what follows from a count, and returns the verdict.
func (m *Machine) decide(c count) verdict {
	d, v := m.Doubt(), c.verdict()
	if d == nil {
		return v
	}
	slices.Sort(c.agree)
	slices.Sort(c.contrary)
	switch v {
	case right:
		if m.settle(c.agreed) {
			m.Logger.Warn("a majority has the same state: answering again", "majority", c.agree, "contrary", c.contrary)
		}
	case wrong:
		m.Fail(fmt.Errorf("%w: %s have another one: %w", failure.ErrDiverged, strings.Join(c.contrary, ", "), d.Why))
	}
	return v
}
