// Package launcher runs clusters of real lockd processes for tests, jepsen runs and benchmarks. It
// builds their arguments, starts, pauses and kills them, and finds out which are ready and which
// leads. It uses only flags and endpoints that the commit in .ci/baseline has too.
//
// Callers supply addresses and directories. Package servers does that for tests on loopback.
package launcher

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A Cluster is a set of nodes.
type Cluster []*Node

// NewCluster returns the nodes n1, n2, ... of a new lockd cluster, one for each address, without
// starting them. Each has its data in dir/ID/data.
func NewCluster(program, dir string, addresses []string, flags ...string) (c Cluster) {
	bootstrap := []string{"--join", strings.Join(addresses, ","), "--bootstrap-expect", fmt.Sprint(len(addresses))}
	flags = append(bootstrap, flags...)
	for i, address := range addresses {
		id := fmt.Sprint("n", i+1)
		c = append(c, NewNode(program, id, address, filepath.Join(dir, id, "data"), flags...))
	}
	return c
}

// Addresses returns the addresses of all nodes.
func (c Cluster) Addresses() (all []string) {
	for _, n := range c {
		all = append(all, n.Address)
	}
	return all
}

// Endpoints returns the addresses, separated by commas.
func (c Cluster) Endpoints() string { return strings.Join(c.Addresses(), ",") }

// Start starts all nodes. After an error, none is running.
func (c Cluster) Start() error {
	for _, n := range c {
		if err := n.Start(); err != nil {
			c.Kill()
			return err
		}
	}
	return nil
}

// AwaitReady waits until every node has caught up with a leader. The nodes must have been started,
// and it is an error if one exits first.
func (c Cluster) AwaitReady(ctx context.Context) error {
	for _, n := range c {
		if err := n.awaitReady(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Leader returns the index of the leader, according to the first node that names a running one, or
// -1 if none does.
func (c Cluster) Leader(ctx context.Context) int {
	for _, asked := range c {
		id := asked.Status(ctx).Leader
		if i := slices.IndexFunc(c, func(n *Node) bool { return n.ID == id && n.Running() }); i >= 0 {
			return i
		}
	}
	return -1
}

// AwaitLeader is like Leader, but waits until there is one and it confirms that itself. A follower
// can still name a leader that has been paused or restarted.
func (c Cluster) AwaitLeader(ctx context.Context) (int, error) {
	for {
		if i := c.Leader(ctx); i >= 0 && c[i].Status(ctx).Leader == c[i].ID {
			return i, nil
		}
		select {
		case <-ctx.Done():
			return -1, fmt.Errorf("no leader: %w", ctx.Err())
		case <-time.After(pollInterval):
		}
	}
}

// Signal sends a signal to all nodes.
func (c Cluster) Signal(s os.Signal) {
	for _, n := range c {
		n.Signal(s)
	}
}

// Kill kills all nodes together, so that none reacts to another's death, and waits for their exit.
func (c Cluster) Kill() {
	c.Signal(os.Kill)
	for _, n := range c {
		n.Kill()
	}
}

// Logs returns the end of the captured output of each node's latest process.
func (c Cluster) Logs() (text string) {
	const sizeMax = 5000
	for _, n := range c {
		if p := n.Latest(); p != nil {
			if output := p.Output(); output != "" {
				text += fmt.Sprintf("\n%s at %s:\n%s", n.ID, n.Address, output[max(0, len(output)-sizeMax):])
			}
		}
	}
	return text
}
