//go:build linux

package suite

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

const (
	clusterName = "lockd.test"
	hostsFile   = "hosts" // in the scratch directory
)

// dnsName has Python and JavaScript clients that know the cluster only by one name, as they do
// behind a headless service. One node fails at a time, so they must lose no lock.
func dnsName() cluster {
	return cluster{
		clients: traced{adjust: useName, tallies: spanTallies, check: checkNoLoss},
		prepare: prepareHosts,
		faults: []string{
			"leader-pause", "follower-pause", "leader-partition", "server-partition", "leader-isolation", "server-isolation",
		},
		pace:      pace{single: true, faultMax: 20 * time.Second, pauseMax: 6 * time.Second}, // most outlast a TTL
		longHolds: true,
	}
}

// prepareHosts gives clusterName the addresses of all nodes.
func prepareHosts(ctx context.Context, t *trial) error {
	var addresses []string
	hosts := "127.0.0.1 localhost\n"
	for _, n := range t.Rig.Nodes {
		address, _, _ := net.SplitHostPort(n.Address)
		addresses = append(addresses, address)
		hosts += address + " " + clusterName + "\n"
	}
	if err := os.WriteFile(filepath.Join(t.Scratch, hostsFile), []byte(hosts), 0o600); err != nil {
		return err
	}
	lookup := t.Rig.Command(ctx, "getent", "ahosts", clusterName)
	useHosts(t, lookup)
	out, err := lookup.CombinedOutput()
	if slices.ContainsFunc(addresses, func(a string) bool { return !slices.Contains(strings.Fields(string(out)), a) }) {
		return fmt.Errorf("the system resolves %s to %q (%v); want %v", clusterName, out, err, addresses)
	}
	return nil
}

// useHosts makes a command see the trial's /etc/hosts.
func useHosts(t *trial, cmd *exec.Cmd) {
	// Without RESOLV_MULTI, glibc might read only a name's first line.
	const script = `mount --bind "$0" /etc/hosts && exec env RESOLV_MULTI=on "$@"`
	wrapper := exec.Command("unshare", "--mount", "sh", "-c", script, filepath.Join(t.Scratch, hostsFile))
	cmd.Path = wrapper.Path
	cmd.Args = append(wrapper.Args, cmd.Args...)
}

func useName(t *trial, clients *exec.Cmd) error {
	_, port, err := net.SplitHostPort(t.Rig.Nodes[0].Address)
	clients.Args = append(clients.Args, "-dns-name", net.JoinHostPort(clusterName, port))
	useHosts(t, clients)
	return err
}

// checkNoLoss reports each lock that a client has lost, with the fault before it.
func checkNoLoss(t *trial, trace *history.Trace) {
	zero := hostClockZero()
	for _, a := range trace.Attempts {
		if !a.Lost {
			continue
		}
		lost := zero.Add(time.Duration(max(a.To, a.Requested)))
		when := "before the first fault"
		for _, e := range t.Events {
			if since := lost.Sub(e.Begin); since > 0 {
				when = fmt.Sprintf("%.1f s after the start of %s: %s", since.Seconds(), e.Fault, e.Target)
			}
		}
		t.Violation("%s loses %q, although a majority is reachable (%s)", a.By, a.Name, when)
	}
}

// spanTallies measures how many holds have outlasted a fault.
func spanTallies(trace *history.Trace) []tally {
	return []tally{tallyOf("holds that span a fault", trace.Attempts, func(t history.Attempt) bool {
		return t.From > 0 && slices.ContainsFunc(trace.Events, func(e history.Event) bool {
			return e.Kind != history.Healthy && t.From < e.From && e.To < t.To
		})
	})}
}
