package session

import (
	"context"
	"errors"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A job whose scheduler never ticks, or whose expression is rejected next Saturday, must be noticed
// all the same. So a client registers each scheduled job as soon as the program declares it.

// declaredMax bounds the memory of a program that derives job names from its data. Further jobs are
// registered by their first ticks.
const declaredMax = 4096

// declarations are the scheduled jobs that a program has declared.
type declarations struct {
	mu     sync.Mutex // guards the fields below
	known  map[jobTerms]bool
	unsent []*api.JobReport // in order; a goroutine sends the first
}

type jobTerms struct {
	name     string
	schedule api.Schedule
}

// Declare registers the job of an acquire in the background, unless it has no schedule or
// the client has done so before. It logs a rejection.
func (c *Client) Declare(j *api.JobReport) {
	if j.Tick == nil || c.checkJob(j) != nil {
		return
	}
	d, terms := &c.declarations, jobTerms{j.Name, j.Tick.Schedule}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.known[terms] || len(d.known) >= declaredMax {
		return
	}
	if d.known == nil {
		d.known = map[jobTerms]bool{}
	}
	d.known[terms] = true
	d.unsent = append(d.unsent, &api.JobReport{
		Name: j.Name, Action: api.JobDeclare, Origin: j.Origin, Tick: &api.Tick{Schedule: terms.schedule},
	})
	if first := d.unsent[0]; len(d.unsent) == 1 {
		c.Go(func() { c.sendDeclarations(first) })
	}
}

// sendDeclarations runs until none is left. Each fails immediately once the client is closed.
func (c *Client) sendDeclarations(first *api.JobReport) {
	for j := first; j != nil; j = c.declarations.next() {
		if err := c.ChangeJob(context.Background(), j); err != nil && !errors.Is(err, backend.ErrClosed) {
			c.alertLog.Error("lockd: cannot register a job", "job", j.Name, "error", err)
		}
	}
}

// next removes the declaration that was sent, and returns the following one, or nil.
func (d *declarations) next() *api.JobReport {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsent = d.unsent[1:]
	if len(d.unsent) == 0 {
		return nil
	}
	return d.unsent[0]
}
