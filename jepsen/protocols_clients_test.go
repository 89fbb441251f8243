//go:build jepsen || planted

package jepsen_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// A protocol is a workload whose clients speak another service's protocol with the nodes.
type protocol struct {
	workload  string
	arguments []string // of the program of the clients
}

var protocols = []protocol{
	// Clients of Redis: SET NX PX, scripts that compare the value, and LOCKD.FENCE. Each command of a client goes to any
	// node. They do not wait in a queue, but try again and again.
	{"resp", []string{"-store", "lockd", "-ttl", "1s"}},
	// Clients of etcd, with etcd's library for Go: leases that are kept alive, and queues. As many native clients want the
	// same names. Etcd has no shorter TTL.
	{"etcd", []string{"-store", "etcd", "-native", "-ttl", "2s"}},
}

// protocolClients is the number of these clients.
const protocolClients = 8

// protocolOf returns the protocol of a workload, or nil if its clients are native.
func protocolOf(workload string) *protocol {
	at := slices.IndexFunc(protocols, func(p protocol) bool { return p.workload == workload })
	if at < 0 {
		return nil
	}
	return &protocols[at]
}

// command builds the program of the clients, which is in a module of its own, and returns its command line.
func (p *protocol) command(t *testing.T, endpoints string, seed uint64, lasts time.Duration) []string {
	t.Helper()
	binary := filepath.Join(t.TempDir(), "clients")
	if out, err := exec.Command("go", "build", "-C", "harness/compare/faults", "-o", binary, ".").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	return append([]string{binary, "clients", "-addresses", endpoints, "-seed", fmt.Sprint(seed), "-time", lasts.String(),
		"-clients", fmt.Sprint(protocolClients)}, p.arguments...)
}
