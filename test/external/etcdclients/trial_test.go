//go:build external

package etcdclients

import (
	"flag"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/servers"
)

var (
	etcdOnly = flag.Bool("etcd-only", false, "run against etcd alone")
	patroni  = flag.String("patroni", "", "the sources of another version of Patroni than Debian's")
	update   = flag.Bool("update", false, "write the servers' responses to testdata/answers.txt")
)

// A trial is one edge case of the protocol: what a client does, and what it sees.
type trial struct {
	name string
	run  func(*probe)
	when phase
}

// A phase determines when a trial runs.
type phase int

const (
	inOrder   phase = iota // its result contains revisions
	together               // it waits for leases to expire; its result has no revisions
	withKills              // it kills and restarts nodes
	alone                  // its node has no quorum
)

// trials lists all trials.
func trials() []trial {
	return slices.Concat(leaseTrials(), rangeTrials(), txnTrials(), watchTrials(), lockTrials(), mutexTrials(),
		electionTrials(),
		gatewayTrials(), killTrials(), aloneTrials())
}

// TestAnswers sends the same requests to each server and compares the responses with
// testdata/answers.txt.
func TestAnswers(t *testing.T) {
	recorded := readAnswers(t)
	t.Run("3.4", func(t *testing.T) {
		recorded.compare(t, "3.4", answersOf(t, startEtcd(t, cached(t, "debian-etcd", "usr", "bin", "etcd"))))
	})
	t.Run("3.7", func(t *testing.T) { recorded.compare(t, "3.7", answersOf(t, startEtcd(t, cached(t, "etcd", "etcd")))) })
	if !*etcdOnly {
		t.Run("lockd", func(t *testing.T) { recorded.compare(t, "lockd", answersOf(t, servers.StartLockd(t, 3).Cluster)) })
	}
}

// An asking runs trials against one cluster.
type asking struct {
	*servers.Cluster
	mu    sync.Mutex        // guards found
	found map[string]string // by trial name
}

// answersOf runs all trials against a cluster and returns the results by trial name.
func answersOf(t *testing.T, c *servers.Cluster) map[string]string {
	a := &asking{Cluster: c, found: map[string]string{}}
	follower, _ := c.Roles(t)
	a.run(t, inOrder, func() *launcher.Node { return follower })
	t.Run("together", func(t *testing.T) { a.run(t, together, func() *launcher.Node { return follower }) })
	a.run(t, withKills, func() *launcher.Node { now, _ := c.Roles(t); return now })
	t.Run("alone", func(t *testing.T) {
		for _, n := range c.Nodes {
			if n != follower {
				n.Kill()
			}
		}
		kit.WaitFor(t, "no leader", func() bool { return c.Leader(follower) == "" })
		a.run(t, alone, func() *launcher.Node { return follower })
	})
	return a.found
}

// run runs the trials of one phase, each against the node that who returns.
func (a *asking) run(t *testing.T, when phase, who func() *launcher.Node) {
	for i, this := range trials() {
		if this.when != when {
			continue
		}
		t.Run(this.name, func(t *testing.T) {
			if when == together || when == alone {
				t.Parallel()
			}
			var others []string
			if when == withKills {
				others = a.Nodes.Addresses()
			}
			// Once a second, the token floor moves lockd's revision even for a read, which changes
			// the ranks. A trial that is repeated right away has that second to itself.
			for attempt, again := 1, true; again; attempt++ {
				p := newProbe(t, a.Cluster, who(), fmt.Sprintf("t%d.%d/", i, attempt), others...)
				again = a.attempt(this, p) && attempt < attemptsMax
			}
		})
	}
}

const attemptsMax = 5

// attempt runs a trial once, and reports whether the floor might have changed its result.
func (a *asking) attempt(this trial, p *probe) (disturbed bool) {
	p.begin(this.when)
	defer p.end(this.when)
	this.run(p)
	disturbed = this.when == inOrder && p.jumped()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.found[this.name] = p.answer()
	return disturbed
}
