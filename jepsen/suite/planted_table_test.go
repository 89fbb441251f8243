//go:build linux

package suite

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/overlay"
)

// A plantedFault names a marked fault (see overlay.Fault) and the workload that must detect it.
type plantedFault struct {
	name     string
	workload string
	faults   string        // as for --only; "" for none
	clients  bool          // plant it in the clients, not in the nodes
	timeout  time.Duration // if not 0, the clients are hasty, and begin with this timeout
	language string        // plant it in this language's package, which then contends with Go clients
	only     string        // regexp of the clients of a trace; "" for the workload's
	rare     bool          // it shows only by coincidence, and has escaped the usual number of runs

	change overlay.Change // the fault, if no marker can express it
	mutant overlay.Mutant
}

// plantedFaults returns the faults that the suite must detect, and all faults that are marked.
func plantedFaults(t *testing.T) ([]plantedFault, map[string]*overlay.Fault) {
	t.Helper()
	const restarts = "all-kill|follower-kill|rolling-restart"
	const rivals = "|^lockapi(, next to.*)?$"
	all := []plantedFault{
		{name: "second-holder", workload: "mutex"},
		{name: "reader-joins-writer", workload: "rwlock"},
		{name: "excess-permits", workload: "semaphore"},
		{name: "repeated-token", workload: "mutex"},
		{name: "queue-jumping", workload: "rwlock"},
		{name: "retry-executes-again", workload: "mutex"},
		{name: "lost-wakeup", workload: "mutex"},
		{name: "abandoned-waiter-stays", workload: "mutex"},
		{name: "fast-clock", workload: "mutex"},
		{name: "any-value-releases", workload: "resp"},
		{name: "set-nx-steals", workload: "resp"},
		{name: "holder-hidden-from-etcd", workload: "etcd"},
		{name: "keepalive-ignored", workload: "etcd"},
		{name: "snapshot-drops-waiters", workload: "mixed", faults: restarts},
		{name: "snapshot-drops-grants", workload: "mixed", faults: restarts},
		{name: "ack-before-fsync", workload: "mixed", faults: "power-failure"},
		{name: "stale-read", workload: "mutex", faults: "leader-partition|server-partition"},
		{name: "non-voter-leads", workload: "mutex", faults: "member-race", rare: true},
		{name: "unknown-reported-as-failure", workload: "mutex", clients: true, timeout: 5 * time.Millisecond},
		{name: "local-lease-never-expires", workload: "pauses", clients: true},
		{name: "job-runs-twice", workload: "together", only: "job"},
		{name: "job-runs-overlap", workload: "together", only: "job"},
		{name: "pending-release-visible", workload: "background", clients: true, only: "^lockapi$"},
		{name: "revoked-grant-revived", workload: "outage", faults: "all-kill", clients: true},
		{name: "python-revoked-grant-revived", workload: "outage", faults: "all-kill", language: "Python"},
		{name: "javascript-revoked-grant-revived", workload: "outage", faults: "all-kill", language: "JavaScript"},
		{name: "do-ignores-loss", workload: "outage", faults: "all-kill", clients: true},
		{name: "floor-ignored", workload: "loss", faults: "all-disks-old"},
		{name: "floor-spares-sessions", workload: "loss", faults: "all-disks-lost"},
		{name: "floor-spares-grants", workload: "loss", faults: "all-disks-lost"},
		{name: "rolled-back-session-renewed", workload: "loss", faults: "all-disks-old", rare: true},
		{name: "floor-ignored", workload: "fleet", faults: "scale-to-zero"},
		{name: "unlisted-replica-forms", workload: "fleet", faults: "dns-empty"},
		{name: "python-lease-from-response", workload: "together", language: "Python", only: "Python" + rivals},
		{name: "javascript-lease-from-response", workload: "together", language: "JavaScript", only: "JavaScript" + rivals},
		{name: "python-lease-keeps-offset", workload: "slew/daemon", language: "Python", only: "Python|next to"},
		{name: "javascript-lease-keeps-offset", workload: "slew/daemon", language: "JavaScript", only: "JavaScript|next to"},
		{name: "go-lease-keeps-offset", workload: "slew/daemon", clients: true, only: "^lockapi(, partitioned)?$",
			change: overlay.Change{File: "lockapi/plumbing/session/lease/lease.go", Old: "s := sample{sent, r.At}",
				New: "s := sample{sent, r.At}; if l.Credited() { s.sent = max(sent, l.newest.sent+l.spanTo(r.At)) }"}},
		{name: "leader-clock-slewed", workload: "slew/daemon", only: "^(lockapi(, partitioned)?|HTTP|Redis)$"},
		{name: "two-workers-resume", workload: "tickets"},
		{name: "python-failed-block-frees-hold", workload: "tickets", language: "Python"},
		{name: "javascript-failed-block-frees", workload: "tickets", language: "JavaScript"},
		{name: "revoked-lock-stays-detached", workload: "tickets"},
		{name: "success-ends-with-its-session", workload: "tickets", clients: true},
		{name: "failed-handoff-keeps-ticket", workload: "tickets", clients: true},
		{name: "any-ticket-resumes", workload: "detach"},
		{name: "old-ticket-survives", workload: "detach"},
		{name: "handoff-ends-earlier-ticket", workload: "detach"},
		{name: "finish-ends-running-work", workload: "detach"},
		{name: "finished-ticket-stays", workload: "detach", rare: true},
		{name: "order-lock-stolen", workload: "local/mutex"},
		{name: "compaction-drops-tail", workload: "local/mutex"},
	}
	marked, err := overlay.Faults("../..")
	require.NoError(t, err)
	for i, p := range all {
		if p.change.File != "" {
			all[i].mutant, err = p.change.Mutant("../..")
			require.NoError(t, err, p.name)
			continue
		}
		if marked[p.name] == nil {
			t.Fatalf("fault %s marks no statement", p.name)
		}
		all[i].mutant = marked[p.name].Mutant
	}
	return all, marked
}

// Every marker fits its statement, and a test or a workload is responsible for detecting it.
func TestFaultMarkers(t *testing.T) {
	planted, marked := plantedFaults(t)
	for name, fault := range marked {
		hasTest := len(fault.Tests) > 0 || len(fault.ScriptTests) > 0
		if !hasTest && !slices.ContainsFunc(planted, func(p plantedFault) bool { return p.name == name }) {
			t.Errorf("fault %s has neither a test nor a workload", name)
		}
	}
}
