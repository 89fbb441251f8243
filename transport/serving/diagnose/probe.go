package diagnose

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// driftMax is the highest acceptable clock drift. It is a tenth of what clients allow for, and
// more than any working clock has.
const driftMax = 0.01

const (
	addressCheck  = "address"
	overloadCheck = "overload"
)

// A Probe records two status requests from a client to a member's advertised address.
type Probe struct {
	admin.NodeStatus
	Err           error // why the member did not respond
	First, Second Sample
}

// A Sample is a node's status, taken between Sent and Received on the client's clock.
type Sample struct {
	admin.Status
	Sent, Received time.Time
}

// AddProbes merges a node's findings with those that only a client can observe, in the order of
// the table. Findings of checks that this build does not know come last.
func AddProbes(fromNode []Finding, probes []Probe) (all []Finding) {
	merged := make(map[string]bool)
	for _, c := range Checks() {
		merged[c.Name] = true
		for _, f := range fromNode {
			if f.Check == c.Name {
				all = append(all, f)
			}
		}
		for i := 0; c.onClient != nil && i < len(probes); i++ {
			if problem, remedy := c.onClient(&probes[i]); problem != "" {
				if c.Name == addressCheck && isOverloaded(fromNode, probes[i].ID) {
					remedy = "the node's overload can cause this; otherwise " + remedy
				}
				all = append(all, Finding{c.Name, c.Severity, probes[i].ID, nil, problem, remedy})
			}
		}
	}
	for _, f := range fromNode {
		if !merged[f.Check] {
			all = append(all, f)
		}
	}
	return all
}

func isOverloaded(findings []Finding, node string) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Check == overloadCheck && f.Node == node })
}

func unreachable(p *Probe) (problem, remedy string) {
	switch {
	case p.Err != nil && p.Alive && !errors.Is(p.Err, lockapi.ErrForbidden):
		problem = fmt.Sprintf("unreachable at %s, although the cluster was just in contact with it: %v", p.Address, p.Err)
	case p.Second.Fleet != nil && !p.Alive: // a new replica can have a dead one's address
	case p.Err == nil && p.Second.Node != p.ID:
		problem = fmt.Sprintf("its address %s leads to node %s", p.Address, p.Second.Node)
	}
	if errors.As(p.Err, new(*pki.Problem)) {
		return problem, "correct the CA file or the certificate, of the node or of this client"
	}
	remedy = "make the address reachable for clients, or advertise another one (lockd serve --advertise)"
	if p.Err != nil { // p.Alive is older than the probe
		remedy = "if the node has just stopped, start it; if it is running, " + remedy
	}
	return problem, remedy
}

// emptied finds a member that has lost its data. Other nodes only see that it is down, because they
// do not accept the new process under the old ID. A fleet replaces such a member by itself.
func emptied(p *Probe) (problem, remedy string) {
	if p.Err != nil || p.Alive || p.Second.Node != p.ID || p.Second.ClusterID != "" || p.Second.Fleet != nil {
		return "", ""
	}
	return "running with an empty data directory, so it is not part of the cluster",
		fmt.Sprintf("if --data-dir is wrong or its disk is not mounted, fix that and restart the node; if the data is "+
			"lost, and the other nodes have a quorum, run %s",
			usertext.Command("lockd members replace", p.ID, p.ID, p.Address))
}

func accessDenied(p *Probe) (problem, remedy string) {
	if !errors.Is(p.Err, lockapi.ErrForbidden) {
		return "", ""
	}
	return "its policy denies this client, which other nodes accept", copyPolicy
}

// clockDrift compares the clock that times leases on a node with the client's clock. It ignores
// any difference that network latency could explain.
func clockDrift(p *Probe) (problem, remedy string) {
	elapsed := float64(p.Second.Condition.Clock - p.First.Condition.Clock)
	least, most := float64(p.Second.Sent.Sub(p.First.Received)), float64(p.Second.Received.Sub(p.First.Sent))
	const text = "its clock runs %.0f%% %s than this machine's; locks could expire too early or too late"
	switch {
	case p.Err != nil || elapsed < 0: // down, or restarted between the samples
	case elapsed > most*(1+driftMax):
		problem = fmt.Sprintf(text, 100*(elapsed/most-1), "faster")
	case elapsed < least*(1-driftMax):
		problem = fmt.Sprintf(text, 100*(1-elapsed/least), "slower")
	}
	return problem, "find out which clock is wrong, and fix that machine's clock source"
}
