//go:build root && external && long

package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	// outageMax is how long the route without a lock can fail while a healthy pod exists. Only the
	// requests that reach a dead pod should fail, so a real gap is a fraction of a second.
	outageMax = 5 * time.Second
	// unreadyMax is how long a healthy pod that finds no cluster can take to get requests: it looks
	// for up to 40 s, and then the probe and kube-proxy must notice.
	unreadyMax = 45 * time.Second
)

// A step is something that a team does to its service, or that happens to it.
type step struct {
	name string
	do   func(*trial)
	// graceful means that no pod dies while it gets requests, so no request without a lock fails.
	graceful bool
	// granting means that no request for a lock fails either.
	granting bool
	// quiet means that nothing goes wrong, so no pod logs a warning or an error.
	quiet bool
	// newCluster means that the step can replace the cluster.
	newCluster bool
}

func steps() []step {
	return []step{
		{name: "first-rollout", do: (*trial).apply, graceful: true, quiet: true, newCluster: true},
		{name: "restart", do: func(t *trial) { t.kubectl("rollout", "restart", deployment) }, graceful: true, quiet: true},
		{name: "scale", do: func(t *trial) { t.scale(10, 1, 3) }, graceful: true, quiet: true},
		{name: "three-to-one", do: func(t *trial) { t.scale(1, 3) }, graceful: true, quiet: true},
		{name: "drain", do: (*trial).drain, graceful: true, quiet: true},
		{name: "dns-down", do: (*trial).stopDNS, graceful: true, granting: true},
		{name: "crash-0s", do: func(t *trial) { t.crash("0s") }},
		{name: "crash-2.5s", do: func(t *trial) { t.crash("2.5s") }},
		{name: "crash-20s", do: func(t *trial) { t.crash("20s") }},
		{name: "wrong-key", do: (*trial).useWrongKey, graceful: true},
		{name: "force-delete", do: (*trial).forceDelete},
		{name: "delete-all", do: func(t *trial) { t.deleteAll("--wait=false") }},
		{name: "force-all", do: (*trial).forceAll, newCluster: true},
		{name: "crash-everywhere-repair", do: (*trial).crashAndRepair},
		{name: "crash-everywhere-recover", do: (*trial).crashAndRecover, newCluster: true},
		{name: "lose-two-recover", do: (*trial).loseTwoAndRecover, newCluster: true},
		{name: "lose-two-start-over", do: (*trial).loseTwoAndStartOver, newCluster: true},
	}
}

// A trial is a step in progress.
type trial struct {
	*testing.T
	prices *route
	leader admin.Status // before the step
	// healthySince is the time from which a healthy pod exists. Most steps always have one.
	healthySince time.Time
}

// TestFleet deploys the example with its manifest, and then changes and breaks it, while requests
// arrive through its Service. Holds must not overlap, tokens must rise, and the route without a
// lock must work whenever a healthy pod exists. After each step, every pod must be granted locks.
func TestFleet(t *testing.T) {
	s := startService(t)
	deployed := false
	for i, step := range steps() {
		t.Run(step.name, func(t *testing.T) {
			trial := &trial{T: t, prices: &s.prices}
			if i > 0 {
				if !deployed { // -run has skipped the first step, or a step has failed
					trial.apply()
				}
				trial.leader = settle(t)
			}
			deployed = false
			s.run(trial, step)
			deployed = true
		})
	}
}

func (s *service) run(t *trial, step step) {
	began := time.Now()
	t.healthySince = began
	defer s.check(t, step, began) // even if the step is stuck
	step.do(t)
	if after := settle(t.T); after.ClusterID != t.leader.ClusterID && !step.newCluster {
		t.Errorf("got cluster %s; want cluster %s to survive", after.ClusterID, t.leader.ClusterID)
	}
}

func (s *service) check(t *trial, step step, began time.Time) {
	prices, invoices := s.prices.since(began), s.invoices.since(began)
	t.Logf("from %s, for %.0f s. Longest time without a grant: %v. Without the other route: %v",
		began.UTC().Format(time.TimeOnly), time.Since(began).Seconds(), invoices, prices)
	t.checkPrices()
	if step.graceful && len(prices.failures) > 0 {
		t.Errorf("a request without a lock failed at %v: %v; want none to", prices.failures[0].at, prices.failures[0].err)
	}
	if step.granting && len(invoices.failures) > 0 {
		t.Errorf("a request for a lock failed at %v: %v; want none to", invoices.failures[0].at, invoices.failures[0].err)
	}
	lines := s.logs.read(t.T)
	for _, work := range []string{"billing", "scheduling"} {
		holds := holdsOf(work, lines)
		if len(holds) == 0 {
			t.Errorf("no log shows any %s; want holds to check", work)
		}
		if found := violations(holds); len(found) > 0 {
			t.Errorf("%s: got %d violations, want none. The first: %s", work, len(found), found[0])
		}
	}
	for _, l := range lines {
		if step.quiet && l.isAlert() && l.at.After(began) {
			t.Errorf("got %v; want no warning and no error", l)
		}
	}
}

func (t *trial) checkPrices() {
	t.Helper()
	if gap := t.prices.since(t.healthySince).gap; gap > outageMax {
		t.Errorf("the route without a lock was down for %v; want it up while a healthy pod exists", gap)
	}
}

func (t *trial) kubectl(args ...string) {
	t.Helper()
	t.Logf("%s kubectl %s", time.Now().UTC().Format(time.TimeOnly), strings.Join(args, " "))
	kubectl(t.T, args...)
}

func (t *trial) apply() { t.kubectl("apply", "-f", manifest) }
func (t *trial) undo()  { t.kubectl("rollout", "undo", deployment) }

func (t *trial) scale(sizes ...int) {
	for _, size := range sizes {
		t.kubectl("scale", deployment, fmt.Sprint("--replicas=", size))
		settle(t.T)
	}
}

// stopDNS freezes CoreDNS for two minutes, so that every lookup times out.
func (t *trial) stopDNS() {
	pid := strings.TrimSpace(string(readFile(t.T, "/run/node/coredns.pid")))
	kit.Run(t, "sh", "-c", "kill -STOP $0 && sleep 120 && kill -CONT $0", pid)
}

// crash rolls out a release that crashes after some time, and undoes that once it has crashed.
func (t *trial) crash(after string) {
	t.kubectl("set", "image", deployment, "billing=localhost/crash:"+after)
	awaitPod(t.T, "has crashed", pod.hasRestarted)
	time.Sleep(15 * time.Second) // the restarted container finds its directory, and runs or crashes
	t.undo()
}

// useWrongKey rolls out pods with another key. None must become ready, so that the old pods stay.
func (t *trial) useWrongKey() {
	old := names(pods(t.T))
	t.kubectl("set", "env", deployment, "--from=secret/wrong", "--prefix=LOCKD_FLEET_")
	awaitNewPod(t.T, old)
	// The DNS cache expires within this time, so the old pods also call the new one.
	for began := time.Now(); time.Since(began) < 45*time.Second; time.Sleep(time.Second) {
		ready := names(slices.DeleteFunc(pods(t.T), func(p pod) bool { return !p.isReady() }))
		if !slices.Equal(ready, old) {
			t.Errorf("the ready pods are %v; want the rollout to stall with %v", ready, old)
			break
		}
	}
	t.undo()
}

// forceDelete deletes the leader and another voter, to which the kubelet gives two seconds.
func (t *trial) forceDelete() {
	other := slices.IndexFunc(t.leader.Nodes, func(n admin.NodeStatus) bool { return n.Voter && n.ID != t.leader.Node })
	t.kubectl("delete", "pod", "--force", podOf(t.leader.Node), podOf(t.leader.Nodes[other].ID))
}

func (t *trial) deleteAll(how string) {
	old := names(pods(t.T))
	t.kubectl("delete", "pods", "--all", how)
	awaitNewPod(t.T, old)
	t.healthySince = time.Now().Add(unreadyMax)
}
