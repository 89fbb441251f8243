//go:build linux

package rig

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
)

const (
	// changeTimeout is how long a change of the members may take while other faults are there. What it leaves half done is repaired at the end.
	changeTimeout = 4 * time.Second
	// repairTimeout is how long it may take until all nodes are voters again, when all other faults are undone.
	repairTimeout = time.Minute
	repairPause   = 300 * time.Millisecond
	changePause   = 200 * time.Millisecond
)

// A churn changes the members while other faults are there. Many changes fail then, which is no failure of the cluster.
type churn struct {
	*Rig
	rng *rand.Rand
	// uncertain: a change may still come, though its command has ended. Then no disk may be lost: the other copies may not count.
	uncertain bool
}

// memberFaults change who belongs to the cluster, again and again until they are undone. Then all nodes are voters again.
func memberFaults() []Fault {
	votes := []func(*churn, context.Context){(*churn).demoteAndPromote, (*churn).handOver, (*churn).twoOperators}
	return []Fault{
		changeMembers("votes and the leadership move", votes...),
		changeMembers("members leave and come back", (*churn).leaveAndReturn),
		changeMembers("members lose their disks and are replaced", (*churn).loseAndReplace),
		changeMembers("members change in every way", append(votes, (*churn).leaveAndReturn, (*churn).loseAndReplace)...),
		{Name: "a replaced node comes back with its old disk", target: targetMembers, begin: returnOldDisk},
	}
}

func changeMembers(name string, changes ...func(*churn, context.Context)) Fault {
	return Fault{Name: name, target: targetMembers, begin: func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		ctx, stop := context.WithCancel(ctx)
		// The faults that follow must not depend on how many changes there are.
		c := churn{Rig: r, rng: rand.New(rand.NewPCG(rng.Uint64(), 0))}
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			for ctx.Err() == nil {
				changes[c.rng.IntN(len(changes))](&c, ctx)
				sleep(ctx, changePause)
			}
		}()
		return func() error {
			stop()
			<-ended
			return r.restoreMembers()
		}, idsOf(r.Nodes), nil
	}}
}

func (c *churn) node() *Node { return c.Nodes[c.rng.IntN(len(c.Nodes))] }

// change runs `lockd members`, and notes whether its outcome is known.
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

func (c *churn) handOver(ctx context.Context) { _ = c.change(ctx, "transfer", "--to", c.node().ID) }

// twoOperators want to take the votes of two nodes at one time. Of three voters one would be left.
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

// loseAndReplace takes the disk of a node that has a vote.
func (c *churn) loseAndReplace(ctx context.Context) {
	if all, err := c.voters(ctx); c.uncertain || err != nil || len(all) < len(c.Nodes) {
		return // there may be no other copy that counts
	}
	n := c.node()
	if n.wipe() != nil || c.rejoin(ctx, n) != nil {
		c.uncertain = true
	}
}

// members runs `lockd members` with the endpoints of all nodes. The file "members" beside the logs has what was done when.
func (r *Rig) members(ctx context.Context, args ...string) error {
	began := time.Now()
	command := r.Lockd(ctx, append([]string{"members", "--endpoints", r.Endpoints(), "--timeout", changeTimeout.String()}, args...)...)
	out, err := command.CombinedOutput()
	if log, failed := os.OpenFile(filepath.Join(r.dir, "members"), os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600); failed == nil {
		fmt.Fprintf(log, "%s %.1fs %s: %v\n%s", began.UTC().Format(time.RFC3339Nano), time.Since(began).Seconds(), strings.Join(args, " "), err, out)
		log.Close()
	}
	if err != nil {
		return fmt.Errorf("members %s: %w: %s", strings.Join(args, " "), err, out)
	}
	return nil
}

// rejoin removes a node and adds it again with an empty disk, which it takes only when the node surely has no vote any more.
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

// voters returns which nodes have a vote and are alive.
func (r *Rig) voters(ctx context.Context) (map[string]bool, error) {
	out, err := r.Lockd(ctx, "members", "--endpoints", r.Endpoints(), "--json").Output()
	if err != nil {
		return nil, err
	}
	all := make(map[string]bool)
	for lines := json.NewDecoder(bytes.NewReader(out)); lines.More(); {
		var m struct {
			ID           string
			Voter, Alive bool
		}
		if err := lines.Decode(&m); err != nil {
			return nil, err
		}
		if m.Voter && m.Alive {
			all[m.ID] = true
		}
	}
	return all, nil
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
			// The leader takes a node for alive for a moment after its disk was taken.
			if err = r.readyWithin(ctx, changeTimeout); err == nil {
				return nil
			}
		}
		if ctx.Err() == nil {
			last = err
		}
		for _, n := range r.Nodes {
			if err == nil && !all[n.ID] && r.members(ctx, "promote", n.ID) != nil {
				if err := r.rejoin(ctx, n); ctx.Err() == nil { // else it only says that the time is up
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

// wipe kills the node and empties its disk. From then on it joins a cluster, and never founds one.
func (n *Node) wipe() error {
	for {
		n.kill()
		n.mu.Lock()
		if !n.runningLocked() { // another fault may have started it again
			defer n.mu.Unlock()
			n.joins = true
			return os.RemoveAll(n.disk.data())
		}
		n.mu.Unlock()
	}
}
