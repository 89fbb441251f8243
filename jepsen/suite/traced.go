//go:build linux

package suite

import (
	"cmp"
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit/slew"
)

const allProtocols = "jepsen/internal/clients/allprotocols"

// contendedNames are the locks that all clients contend for.
var contendedNames = []string{"a", "b", "c"}

// quietNames are the locks that clients request only now and then.
const quietNames = "q1,q2,q3,q4,q5"

// traced is clients of many protocols that write a history.Trace: the command allprotocols.
type traced struct {
	only  string     // a regexp that selects clients by name
	flags []string   // further flags
	clock slew.Clock // of all clients; "" means a correct one
	// adjust, if not nil, completes the command before it starts.
	adjust func(t *trial, cmd *exec.Cmd) error

	tallies func(*history.Trace) []tally // what a long run must have tested
	// check, if not nil, checks more than jepsen.CheckTrace does.
	check func(t *trial, trace *history.Trace)
}

func (c traced) start(ctx context.Context, t *trial) (func() (*jepsen.Result, error), error) {
	cmd, err := c.command(ctx, t)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	p, err := t.startProgram("the clients", cmd)
	if err != nil {
		return nil, err
	}
	return func() (*jepsen.Result, error) {
		stopped := time.Now()
		records, err := p.stop()
		if err != nil {
			return nil, err
		}
		trace, err := history.LoadTrace(records)
		if err != nil {
			t.Doubt("the clients' trace is invalid: %v", err)
		}
		t.addFaults(&trace, began, stopped)
		result := jepsen.CheckTrace(&trace)
		result.Began = hostClockZero()
		if c.check != nil {
			c.check(t, &trace)
		}
		c.reportTested(t, &trace, stopped.Sub(began))
		return result, nil
	}, nil
}

func (c traced) command(ctx context.Context, t *trial) (*exec.Cmd, error) {
	path, err := t.buildWithClock(ctx, c.clock, allProtocols)
	if err != nil {
		return nil, err
	}
	lockd := t.Lockd // for `lockd run`
	if c.clock != "" {
		if lockd, err = t.buildWithClock(ctx, c.clock, "cmd/lockd"); err != nil {
			return nil, err
		}
	}
	cmd := t.Rig.Command(context.Background(), path, "-endpoints", t.Rig.Endpoints(), "-only", c.only,
		"-names", strings.Join(contendedNames, ","), "-quiet", quietNames, "-lockd", lockd,
		"-clients", t.Source("clients"), "-time", t.clientsTime(), "-seed", fmt.Sprint(t.Seed))
	cmd.Args = append(cmd.Args, c.flags...)
	if c.adjust == nil {
		return cmd, nil
	}
	return cmd, c.adjust(t, cmd)
}

// talliedAfter is the time from which a run must have tested everything that is tallied. In a
// shorter one, a single fault can take most of the time.
const talliedAfter = 105 * time.Second

// reportTested reports how much a trace has tested, and doubts a run that has omitted something.
func (c traced) reportTested(t *trial, trace *history.Trace, lasts time.Duration) {
	t.Fact("%s", holdsByClient(trace))
	for _, language := range languagesOf(trace, c.only) {
		language.judge(t.Run, lasts)
	}
	for _, n := range c.tallies(trace) {
		t.Fact("%s: %d", n.what, n.count)
		if n.count == 0 && t.Time >= talliedAfter && t.Only == nil {
			t.Doubt("this run tested too little: no %s", n.what)
		}
	}
}

// addFaults adds the faults to a trace, along with the healthy periods between began and stopped.
func (t *trial) addFaults(trace *history.Trace, began, stopped time.Time) {
	zero := hostClockZero()
	at := func(when time.Time) int64 { return int64(when.Sub(zero)) }
	healthy := history.Event{What: "the cluster works", Kind: history.Healthy, From: at(began)}
	for _, e := range t.Events {
		fault := history.Event{What: e.Fault + ": " + strings.TrimSpace(e.Target), From: at(e.Begin), To: at(e.End)}
		serves := at(cmp.Or(e.Serves, e.End))
		if e.Fault == testbed.LostAndRestored {
			fault.Kind = history.Restored
			fault.To = serves
			for _, again := range t.Rig.GrantsAgain { // the operator stays longer, for the restored holds
				if again.After(e.Begin) {
					fault.To = min(fault.To, at(again))
				}
			}
		}
		trace.Events = append(trace.Events, fault)
		healthy.To = fault.From
		if healthy.From < healthy.To {
			trace.Events = append(trace.Events, healthy)
		}
		healthy.From = max(healthy.From, serves)
	}
	healthy.To = at(stopped)
	if !t.Broken && healthy.From < healthy.To {
		trace.Events = append(trace.Events, healthy)
	}
}

// holdsByClient says how many times each kind of client held a lock.
func holdsByClient(trace *history.Trace) string {
	held := make(map[string]int)
	var kinds []string
	for _, a := range trace.Attempts {
		if _, known := held[a.By]; !known {
			kinds = append(kinds, a.By)
			held[a.By] = 0
		}
		if a.From > 0 {
			held[a.By]++
		}
	}
	for i, by := range kinds {
		kinds[i] = fmt.Sprint(by, " ", held[by])
	}
	return "holds by client: " + strings.Join(kinds, "; ")
}

// A tally counts how often a trace has tested something.
type tally struct {
	what  string
	count int
}

func tallyOf[T any](what string, all []T, counts func(T) bool) tally {
	n := tally{what: what}
	for _, one := range all {
		if counts(one) {
			n.count++
		}
	}
	return n
}
