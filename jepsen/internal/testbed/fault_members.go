//go:build linux

package testbed

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	// changeTimeout limits a membership change during other faults. Incomplete changes are repaired
	// at the end.
	changeTimeout = 4 * time.Second
	// repairTimeout is how long it may take to make all nodes voters again after the other faults
	// are undone.
	repairTimeout = time.Minute
	repairPause   = 300 * time.Millisecond
	changePause   = 200 * time.Millisecond
)

// A churn changes the membership during other faults. Many of its changes are expected to fail.
type churn struct {
	*Rig
	rng *rand.Rand
	// uncertain means that a change might still take effect although its command has exited. No
	// disk must be wiped then, because the other replicas might not be voters.
	uncertain bool
	violation error // what a change has found to be wrong, if anything
}

// memberFaults change the membership repeatedly. Undoing them makes all nodes voters again.
func memberFaults() []Fault {
	votes := []func(*churn, context.Context){(*churn).demoteAndPromote, (*churn).transferLeadership, (*churn).twoOperators}
	return []Fault{
		changeMembers("member-votes", votes...),
		changeMembers("member-race", (*churn).raceStop, (*churn).raceStop, (*churn).raceTransfer),
		changeMembers("member-rejoin", (*churn).leaveAndReturn),
		changeMembers("member-replace", (*churn).loseAndReplace),
		changeMembers("member-churn", append(votes, (*churn).leaveAndReturn, (*churn).loseAndReplace)...),
		{Name: "old-disk-returns", target: targetMembers, begin: returnOldDisk},
	}
}

func changeMembers(name string, changes ...func(*churn, context.Context)) Fault {
	return Fault{Name: name, target: targetMembers, begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error,
		string, error) {
		ctx, stop := context.WithCancel(ctx)
		// The faults that follow must not depend on how many changes there are.
		c := churn{Rig: r, rng: rand.New(rand.NewPCG(rng.Uint64(), 0))}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for ctx.Err() == nil {
				changes[c.rng.IntN(len(changes))](&c, ctx)
				wait.For(ctx, nil, changePause)
			}
		}()
		return func() error {
			stop()
			<-ended
			return errors.Join(c.violation, r.restoreMembers())
		}, idsOf(r.Nodes), nil
	}}
}

func (c *churn) node() *Node { return c.Nodes[c.rng.IntN(len(c.Nodes))] }

// change runs `lockd members` and records whether its outcome is known.
func (c *churn) change(ctx context.Context, args ...string) error {
	err := c.members(ctx, args...)
	if err != nil && !strings.Contains(err.Error(), ": refused: ") {
		c.uncertain = true
	}
	return err
}

func (c *churn) demoteAndPromote(ctx context.Context) {
	n := c.node()
	_ = c.change(ctx, "demote", n.ID)
	_ = c.change(ctx, "promote", n.ID)
}

func (c *churn) transferLeadership(ctx context.Context) {
	_ = c.change(ctx, "transfer", "--to", c.node().ID)
}

// twoOperators demotes two nodes concurrently, which would leave one of three voters.
func (c *churn) twoOperators(ctx context.Context) {
	done := make(chan error)
	some := c.rng.Perm(len(c.Nodes))[:2]
	for _, i := range some {
		go func() { done <- c.members(ctx, "demote", c.Nodes[i].ID) }()
	}
	if errors.Join(<-done, <-done) != nil {
		c.uncertain = true
	}
	for _, i := range some {
		_ = c.change(ctx, "promote", c.Nodes[i].ID)
	}
}

func (c *churn) leaveAndReturn(ctx context.Context) {
	if c.rejoin(ctx, c.node()) != nil {
		c.uncertain = true
	}
}

// loseAndReplace wipes a voter's disk and replaces the node.
func (c *churn) loseAndReplace(ctx context.Context) {
	if all, err := c.voters(ctx); c.uncertain || err != nil || len(all) < len(c.Nodes) {
		return // no other voter might have the data
	}
	n := c.node()
	if n.wipe() != nil || c.rejoin(ctx, n) != nil {
		c.uncertain = true
	}
}

// members runs `lockd members` against all nodes, and logs the command in the file "members".
func (r *Rig) members(ctx context.Context, args ...string) error {
	return r.membersWith(ctx, func() {}, args...)
}

// A watchedOutput collects a command's output, and calls a function on each write.
type watchedOutput struct {
	text    []byte
	onWrite func()
}

func (o *watchedOutput) Write(b []byte) (int, error) {
	o.onWrite()
	o.text = append(o.text, b...)
	return len(b), nil
}

// membersWith is members, and calls onOutput whenever the command prints, as it does before each
// step.
func (r *Rig) membersWith(ctx context.Context, onOutput func(), args ...string) error {
	began := time.Now()
	command := r.Lockd(ctx, append([]string{"members", "--endpoints", r.Endpoints(), "--timeout", changeTimeout.String()},
		args...)...)
	out := &watchedOutput{onWrite: onOutput}
	command.Stdout, command.Stderr = out, out
	err := command.Run()
	if log, failed := os.OpenFile(filepath.Join(r.dir, "members"), os.O_APPEND|os.O_CREATE|os.O_WRONLY,
		0o600); failed == nil {
		fmt.Fprintf(log, "%s %.1fs %s: %v\n%s", began.UTC().Format(time.RFC3339Nano), time.Since(began).Seconds(),
			strings.Join(args, " "), err, out.text)
		log.Close()
	}
	if err != nil {
		return fmt.Errorf("members %s: %w: %s", strings.Join(args, " "), err, out.text)
	}
	return nil
}

// rejoin removes a node and adds it back with an empty disk. It wipes the disk only once the node
// is definitely not a voter.
func (r *Rig) rejoin(ctx context.Context, n *Node) error {
	if err := r.members(ctx, "remove", n.ID); err != nil && !strings.Contains(err.Error(), "no member is named") {
		return err
	}
	if err := n.wipe(); err != nil {
		return err
	}
	if err := n.start(); err != nil {
		return err
	}
	return r.members(ctx, "add", n.ID, n.Address)
}

// A listedMember is a line of `lockd members --json`.
type listedMember struct {
	ID                   string
	Voter, Alive, Leader bool
}

func (r *Rig) listMembers(ctx context.Context, endpoints string) (all []listedMember, err error) {
	out, err := r.Lockd(ctx, "members", "--endpoints", endpoints, "--json").Output()
	if err != nil {
		return nil, err
	}
	for lines := json.NewDecoder(bytes.NewReader(out)); lines.More(); {
		var m listedMember
		if err := lines.Decode(&m); err != nil {
			return nil, err
		}
		all = append(all, m)
	}
	return all, nil
}

// voters returns the set of live voters.
func (r *Rig) voters(ctx context.Context) (map[string]bool, error) {
	listed, err := r.listMembers(ctx, r.Endpoints())
	all := make(map[string]bool)
	for _, m := range listed {
		if m.Voter && m.Alive {
			all[m.ID] = true
		}
	}
	return all, err
}

// restoreMembers makes all nodes voters again.
func (r *Rig) restoreMembers() error {
	ctx, done := context.WithTimeout(context.Background(), repairTimeout)
	defer done()
	var last error
	for ; ctx.Err() == nil; time.Sleep(repairPause) {
		if err := r.Start(); err != nil {
			return err
		}
		all, err := r.voters(ctx)
		if err == nil && len(all) == len(r.Nodes) {
			// The leader briefly reports a node as alive after its disk was wiped.
			if err = r.readyWithin(ctx, changeTimeout); err == nil {
				return nil
			}
		}
		if ctx.Err() == nil {
			last = err
		}
		for _, n := range r.Nodes {
			if err == nil && !all[n.ID] && r.members(ctx, "promote", n.ID) != nil {
				if err := r.rejoin(ctx, n); ctx.Err() == nil { // otherwise err only reports the timeout
					last = err
				}
			}
		}
	}
	return fmt.Errorf("the nodes are not voters again: %w", last)
}

func (r *Rig) readyWithin(ctx context.Context, d time.Duration) error {
	ctx, done := context.WithTimeout(ctx, d)
	defer done()
	return r.Ready(ctx)
}

// wipe kills the node and empties its disk. From then on the node joins a cluster instead of
// bootstrapping one.
func (n *Node) wipe() error {
	for {
		n.kill()
		n.mu.Lock()
		if !n.Running() { // another fault might have restarted it
			defer n.mu.Unlock()
			n.joins = true
			return os.RemoveAll(n.DataDir())
		}
		n.mu.Unlock()
	}
}
