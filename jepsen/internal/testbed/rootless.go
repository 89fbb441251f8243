//go:build linux

package testbed

import (
	"bufio"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
)

// ErrNeedsRoot means that a fault needs a rig from New.
var ErrNeedsRoot = errors.New("needs root")

// NewRootless is like New, but needs no privileges and no program other than lockd. Each node has a
// plain directory, and advertises a proxy on loopback that applies the network's faults. Any
// process can be a client. TLS is not possible, because the proxies read the nodes' handshakes.
func NewRootless(dir, binary string, nodes int, flags ...string) (_ *Rig, err error) {
	r := &Rig{dir: dir, binary: binary, net: netns.NewLoopback(nodes + 1), rootless: true}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	var addresses []string
	for range 2 * nodes {
		address, claim, err := porttest.Reserve()
		if err != nil {
			return nil, err
		}
		addresses = append(addresses, address)
		r.ports = append(r.ports, claim)
	}
	if err := r.addNodes(addresses[:nodes], flags); err != nil {
		return nil, err
	}
	for i, n := range r.Nodes {
		route := netns.Route{To: r.net.Hosts[i+1], Public: n.Address, Server: addresses[nodes+i], Caller: r.caller}
		disk := &directory{path: filepath.Join(r.disks, n.ID, "current")}
		if err := os.MkdirAll(disk.path, 0o700); err != nil {
			return nil, err
		}
		n.disk = disk
		n.proxy = func() (func(), error) { return r.proxy(route) }
		n.Get = func(ctx context.Context, path string) ([]byte, error) {
			return launcher.Get(ctx, "http://"+route.Server+path)
		}
		n.SetFlag("--listen", route.Server)
		n.SetFlag("--advertise", route.Public)
		n.SetFlag("--data-dir", filepath.Join(disk.path, "data"))
	}
	return r, nil
}

// proxy starts a node's proxy. The previous one's socket can outlive it, in any child process that
// is between fork and exec.
func (r *Rig) proxy(route netns.Route) (stop func(), err error) {
	for began := time.Now(); ; time.Sleep(10 * time.Millisecond) {
		stop, err = r.net.Proxy(route)
		if !errors.Is(err, syscall.EADDRINUSE) || time.Since(began) > stopTimeout {
			return stop, err
		}
	}
}

// caller returns the host of the node that a connection's handshake names, or the clients' host.
func (r *Rig) caller(connection *bufio.Reader) *netns.Host {
	id := transport.PeekDialer(connection)
	for i, n := range r.Nodes {
		if n.ID == id {
			return r.net.Hosts[i+1]
		}
	}
	return r.net.Hosts[0]
}

// withoutHostSettings returns the environment without the settings for the user's own cluster.
func withoutHostSettings() []string {
	return slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "LOCKD_") })
}
