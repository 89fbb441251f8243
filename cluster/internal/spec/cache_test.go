package spec

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// A cache is the system of cache.pml.
type cache struct {
	*service
	id, rival api.SessionID
	lease     lease.Lease
	cache     lease.Cache
	renewals  [2]renewal
	grants    [2]cachedGrant
	arrived   map[api.EventID]bool
	seen      api.EventID
}

type cachedGrant struct {
	api.Result
	name     string
	used     bool
	notified bool // of its recall or its loss
}

func newCache(t *testing.T) system {
	const ttl = time.Hour
	c := &cache{service: newService(t), lease: lease.New(ttl, lease.Margin(ttl)), arrived: make(map[api.EventID]bool)}
	opened := c.open(ttl)
	c.id, c.rival = opened.Session, c.open(ttl).Session
	c.lease.Credit(c.local, &opened)
	c.grants[0].name, c.grants[1].name = "x", "y"
	return c
}

func (c *cache) step(action string, args []int) error {
	switch n := args[0]; action {
	case "tick":
		c.tick(args[0], args[1])
	case "grant":
		command := acquire(c.id, c.grants[n].name)
		command.Cache = api.BlockMin
		c.grants[n].Result = c.do(command)
	case "deliver":
		g := &c.grants[n]
		g.used = !g.notified && c.cache.Admit(&c.lease, g.At, c.local)
	case "recall":
		command := acquire(c.rival, c.grants[n].name)
		command.Wait = api.Forever
		c.do(command)
	case "event":
		if n > len(c.events[c.id]) {
			return errors.New("there is no such event")
		}
		c.handle(&c.events[c.id][n-1])
	case "keep":
		c.do(api.Command{Op: api.OpKeep, Session: c.id, Grant: c.grants[n].Grant, Token: c.grants[n].Token})
	case "kept":
		c.finish(&c.grants[n])
	case "send":
		c.renewals[n] = c.send(c.id)
	case "apply":
		c.renewals[n].response = c.apply(c.renewals[n].command)
	case "respond":
		r := &c.renewals[n]
		c.lease.Credit(r.sent, &r.response)
		c.cache.Renewed(&r.response, c.seen)
	default:
		c.t.Fatalf("unknown action %q", action)
	}
	if c.remaining() == 0 {
		c.finish(&c.grants[0])
		c.finish(&c.grants[1])
	}
	return nil
}

func (c *cache) handle(event *api.Outcome) {
	for i := range c.grants {
		g := &c.grants[i]
		if g.Grant != event.Result.Grant {
			continue
		}
		g.notified = true
		if event.Kind == api.OutcomeLoss {
			c.finish(g)
		} else if g.used {
			c.cache.Recalled(g.Grant, event.Result.At)
		}
	}
	c.arrived[event.Event] = true
	for c.arrived[c.seen+1] {
		c.seen++
	}
	c.cache.Seen(c.seen)
}

func (c *cache) finish(g *cachedGrant) {
	if g.used {
		g.used = false
		c.cache.Remove(g.Grant)
	}
}

// remaining returns what is left of the lease on the grants in use.
func (c *cache) remaining() float64 {
	if !c.grants[0].used && !c.grants[1].used {
		return 0
	}
	return c.left(c.cache.Deadline(&c.lease))
}

func (c *cache) isSafe() bool {
	return !slices.ContainsFunc(c.grants[:], func(g cachedGrant) bool { return g.used && !c.holds(c.id, g.name) })
}

func (c *cache) state() string {
	return fmt.Sprintf("held=%d,%d uses=%d,%d lease=%v", bit(c.holds(c.id, "x")), bit(c.holds(c.id, "y")),
		bit(c.grants[0].used), bit(c.grants[1].used), c.remaining())
}
