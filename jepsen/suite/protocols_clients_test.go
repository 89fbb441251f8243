//go:build root

package suite_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

// A protocol is a workload whose clients talk to the nodes in another service's protocol.
type protocol struct {
	workload  string
	arguments []string // for the client program
}

var protocols = []protocol{
	// Redis clients use SET NX PX, compare-value scripts and LOCKD.FENCE, and send each command to
	// a random node. They poll instead of queueing.
	{"resp", []string{"-ttl", "1s"}},
	// etcd clients use etcd's Go library, with keep-alives and queues. An equal number of native
	// clients contend for the same names. 2s is etcd's minimum TTL.
	{"etcd", []string{"-native", "-ttl", "2s"}},
}

// protocolClients is the number of clients in a protocol workload.
const protocolClients = 8

// protocolOf returns the protocol of a workload, or nil if its clients are native.
func protocolOf(workload string) *protocol {
	at := slices.IndexFunc(protocols, func(p protocol) bool { return p.workload == workload })
	if at < 0 {
		return nil
	}
	return &protocols[at]
}

// command builds the client program, and returns its command line.
func (p *protocol) command(t *testing.T, endpoints string, seed uint64, lasts time.Duration) []string {
	t.Helper()
	binary := kit.Build(t, "../internal/clients/thirdparty")
	return append([]string{binary, "-protocol", p.workload, "-addresses", endpoints, "-seed", fmt.Sprint(seed),
		"-time", lasts.String(), "-clients", fmt.Sprint(protocolClients)}, p.arguments...)
}
