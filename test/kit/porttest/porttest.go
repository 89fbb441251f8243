// Package porttest finds free loopback ports for the servers that tests start.
package porttest

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
)

// The ports are below the ephemeral range, so they are still free when a server restarts.
const (
	lowest = 10_000
	ports  = 12_000
)

// Tests run in parallel, so each call uses a different port, and each process starts at a random
// one.
var (
	first = rand.IntN(ports)
	tried atomic.Int64 //nolint:gochecknoglobals // ports belong to the process
)

// A Test is what this package needs of a testing.TB. lockd-jepsen must not link that package.
type Test interface {
	Helper()
	Fatal(args ...any)
	Cleanup(func())
}

// Port returns a free TCP port. No other call returns it before the test ends, not even in another
// process while the server is down.
func Port(t Test) int {
	t.Helper()
	port, claim, err := reserve()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = claim.Close() })
	return port
}

// Reserve is like Address, outside a test. The address is reserved until claim is closed.
func Reserve() (address string, claim io.Closer, err error) {
	port, claim, err := reserve()
	return loopback(port), claim, err
}

// Address is like Port, but returns a loopback address.
func Address(t Test) string {
	t.Helper()
	return loopback(Port(t))
}

// Addresses returns n results of Address.
func Addresses(t Test, n int) (all []string) {
	t.Helper()
	for range n {
		all = append(all, Address(t))
	}
	return all
}

// ClusterKey returns a key for one test cluster. Its ports might have belonged to a stopped member
// of another test's cluster, whose nodes still dial them. Without a key, it would not form.
func ClusterKey() []byte { return fmt.Appendf(nil, "%032x", rand.Uint64()) }

func loopback(port int) string { return fmt.Sprint("127.0.0.1:", port) }

// reserve claims a free TCP port, by holding the UDP port with that number.
func reserve() (port int, claim io.Closer, err error) {
	for range ports {
		port = lowest + (first+int(tried.Add(1)))%ports
		if claim, err = net.ListenPacket("udp", loopback(port)); err != nil {
			continue
		}
		if !isServed(port) {
			return port, claim, nil
		}
		_ = claim.Close()
	}
	return 0, nil, errors.Join(errors.New("no free ports"), err)
}

// isServed reports whether a server listens on a port. It dials instead of trying to listen: a
// child process that is starting meanwhile would keep that listener open until its exec.
func isServed(port int) bool {
	conn, err := net.Dial("tcp", loopback(port))
	if err != nil {
		return false
	}
	_ = conn.Close()
	return true
}
