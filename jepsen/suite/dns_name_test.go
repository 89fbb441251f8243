//go:build root

package suite_test

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/internal/checker"
	"github.com/lockd-io/lockd/jepsen/internal/testbed"
	"github.com/lockd-io/lockd/test/kit"
)

// dnsName is the workload in which the Python and JavaScript clients know the cluster only by one
// name, as they do behind a headless service. One node fails at a time, so they must lose no lock.
const dnsName = "dns-name"

const (
	clusterName = "lockd.test"
	hostsFile   = "hosts" // in the trial's directory
)

// prepareHosts gives clusterName the addresses of all nodes.
func prepareHosts(_ *testing.T, r *testbed.Rig, dir string) error {
	var addresses []string
	hosts := "127.0.0.1 localhost\n"
	for _, n := range r.Nodes {
		address, _, _ := net.SplitHostPort(n.Address)
		addresses = append(addresses, address)
		hosts += address + " " + clusterName + "\n"
	}
	if err := os.WriteFile(filepath.Join(dir, hostsFile), []byte(hosts), 0o600); err != nil {
		return err
	}
	out, err := withHosts(r, dir, "getent", "ahosts", clusterName).CombinedOutput()
	if slices.ContainsFunc(addresses, func(a string) bool { return !slices.Contains(strings.Fields(string(out)), a) }) {
		return fmt.Errorf("the system resolves %s to %q (%v); want %v", clusterName, out, err, addresses)
	}
	return nil
}

// withHosts returns a command that runs on the clients' host, with the trial's /etc/hosts.
func withHosts(r *testbed.Rig, dir string, args ...string) *exec.Cmd {
	// Without RESOLV_MULTI, glibc might read only a name's first line.
	const script = `mount --bind "$0" /etc/hosts && exec env RESOLV_MULTI=on "$@"`
	return r.Command(context.Background(),
		append([]string{"unshare", "--mount", "sh", "-c", script, filepath.Join(dir, hostsFile)}, args...)...)
}

// startByName is startClients for this workload.
func (run *trial) startByName() func(context.Context) clientResult {
	_, port, _ := net.SplitHostPort(run.Rig.Nodes[0].Address)
	return run.startTraced(withHosts(run.Rig, run.dir, kit.Build(run.t, "../internal/clients/allprotocols"),
		"-dns-name", net.JoinHostPort(clusterName, port), "-clients", "../../clients", "-only", *clients,
		"-time", clientsTime().String(), "-seed", fmt.Sprint(*seed)))
}

// lostLocks returns a finding for each lock that a client has lost, with the fault before it.
func (run *trial) lostLocks(trace *history.Trace, began time.Time) (found []checker.Finding) {
	start := history.HostClock() - int64(time.Since(began))
	for _, t := range trace.Attempts {
		if !t.Lost {
			continue
		}
		at, fault := time.Duration(max(t.To, t.Requested)-start), "no fault"
		for _, e := range run.Events {
			if since := at - e.Begin.Sub(began); since > 0 {
				fault = fmt.Sprintf("%.1f s after the start of %s: %s", since.Seconds(), e.Fault, e.Target)
			}
		}
		found = append(found, checker.Finding{What: fmt.Sprintf(
			"%s loses %q at %.1f s, although a majority is reachable (%s)", t.By, t.Name, at.Seconds(), fault)})
	}
	return found
}

// spanTallies measures how many holds have outlasted a fault.
func spanTallies(trace *history.Trace) []tally {
	return []tally{tallyOf("holds that span a fault", trace.Attempts, func(t history.Attempt) bool {
		return t.From > 0 && slices.ContainsFunc(trace.Events, func(e history.Event) bool {
			return e.Kind != history.Healthy && t.From < e.From && e.To < t.To
		})
	})}
}
