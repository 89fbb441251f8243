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
	all    []*api.JobReport // in order, because the last schedule of a name wins
	unsent []*api.JobReport // in order; a goroutine sends the first
	stop   func() bool      // cancels declareAgain; nil before the first job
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
		d.stop = context.AfterFunc(c.membership(), c.declareAgain)
	}
	d.known[terms] = true
	declaration := &api.JobReport{
		Name: j.Name, Action: api.JobDeclare, Origin: j.Origin, Tick: &api.Tick{Schedule: terms.schedule},
	}
	d.all = append(d.all, declaration)
	c.queueDeclarations(declaration)
}

// declareAgain registers all jobs in the cluster that the client has joined.
func (c *Client) declareAgain() {
	d := &c.declarations
	d.mu.Lock()
	defer d.mu.Unlock()
	if c.running.draining.Err() == nil {
		d.stop = context.AfterFunc(c.membership(), c.declareAgain)
		c.queueDeclarations(d.all...)
	}
}

// queueDeclarations sends at least one declaration in the background. declarations.mu must be held.
func (c *Client) queueDeclarations(jobs ...*api.JobReport) {
	d := &c.declarations
	d.unsent = append(d.unsent, jobs...)
	if len(d.unsent) == len(jobs) {
		c.Go(func() { c.sendDeclarations(jobs[0]) })
	}
}

// close keeps a backend that outlives the client from referring to it.
func (d *declarations) close() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.stop != nil {
		d.stop()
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
