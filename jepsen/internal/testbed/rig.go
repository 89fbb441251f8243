//go:build linux

package testbed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/volume"
)

const (
	port       = "7600"
	volumeSize = 160 << 20 // a few log segments, plus snapshots
)

// A Rig is a cluster of nodes, numbered from 1, and a host for clients.
type Rig struct {
	Nodes   []*Node
	servers launcher.Cluster // the same nodes
	dir     string           // for logs and journals
	disks   string           // a temporary directory
	binary  string
	net     *netns.Network // host 0 runs the clients
	older   string         // see SwitchBetween
	newer   string
	trust   *trust // see Encrypt; nil without TLS
	large   largeAcquire

	rootless bool        // see NewRootless
	ports    []io.Closer // claims on loopback ports

	mayRestore   bool // see AllowRestore
	mayLoseState bool // see AllowStateLoss
	// GrantsAgain has the end of each restore's grace period.
	GrantsAgain []time.Time
	// OnLost, if not nil, is called after all of the rig's nodes are lost and before they bootstrap
	// a new cluster. It must stop any other members.
	OnLost func()
	// OnStateLost is called by AllDisksLost and AllDisksOld while all nodes are down,
	// with the time at which the old disks were copied, or the zero time.
	OnStateLost func(copied time.Time)
}

// Supported returns nil if New works on this host, and otherwise the reason. It tries.
func Supported() (err error) {
	if os.Geteuid() != 0 {
		return errors.New("this user is not root")
	}
	if err := findPrograms("nsenter", "curl", "mkfs.ext4", "mount", "umount", "cp", "sync"); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "probe-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	r, err := New(dir, "", 1)
	if err != nil {
		return err
	}
	return r.Close()
}

// New prepares a cluster with the given number of nodes, without starting them. Their logs go to
// dir, and every node gets the flags. Call Close to clean up.
func New(dir, binary string, nodes int, flags ...string) (_ *Rig, err error) {
	r := &Rig{dir: dir, binary: binary}
	if r.net, err = netns.NewNetwork(nodes + 1); err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	var addresses []string
	for i := 1; i <= nodes; i++ {
		addresses = append(addresses, r.net.Hosts[i].Address.String()+":"+port)
	}
	if err := r.addNodes(addresses, append([]string{"--insecure"}, flags...)); err != nil {
		return nil, err
	}
	for i, n := range r.Nodes {
		n.Prefix = r.net.Hosts[i+1].Command()
		n.Get = func(ctx context.Context, path string) ([]byte, error) { return r.Get(ctx, n, path, "--fail").Output() }
		if n.volume, err = volume.New(filepath.Join(r.disks, n.ID), volumeSize); err != nil {
			return nil, err
		}
		n.disk = n.volume
		n.SetFlag("--data-dir", filepath.Join(n.volume.Dir, "data"))
	}
	return r, nil
}

// addNodes adds a node for each address, with a log and a journal but without a disk.
func (r *Rig) addNodes(addresses, flags []string) (err error) {
	if r.disks, err = os.MkdirTemp("", "disks-"); err != nil {
		return err
	}
	key := filepath.Join(r.disks, "key")
	if err := os.WriteFile(key, append(porttest.ClusterKey(), '\n'), 0o600); err != nil {
		return err
	}
	flags = append([]string{"--cluster-key-file", key}, flags...)
	r.servers = launcher.NewCluster(r.binary, r.dir, addresses, flags...)
	for _, server := range r.servers {
		at := filepath.Join(r.dir, server.ID)
		if err := os.MkdirAll(at, 0o755); err != nil {
			return err
		}
		log, err := os.Create(filepath.Join(at, "log"))
		if err != nil {
			return err
		}
		n := newNode(server, log)
		n.Journal = filepath.Join(at, "journal")
		n.SetFlag("--journal", n.Journal)
		r.Nodes = append(r.Nodes, n)
	}
	return nil
}

// AddFlags adds flags to every node, from its next start.
func (r *Rig) AddFlags(flags ...string) {
	for _, n := range r.Nodes {
		n.Args = append(n.Args, flags...)
	}
}

// UseLogStores assigns log stores to the nodes in turn. Call it before Start.
func (r *Rig) UseLogStores(stores ...string) {
	for i, n := range r.Nodes {
		n.SetFlag("--log-store", stores[i%len(stores)])
	}
}

// Close kills all nodes and removes the disks and the network. It keeps the logs.
func (r *Rig) Close() error {
	var failed []error
	if r.disks != "" {
		failed = append(failed, volume.ThawBelow(r.disks)) // a fault might still be active
	}
	for _, n := range r.Nodes {
		n.kill()
		if n.disk != nil {
			failed = append(failed, n.disk.Unmount())
		}
		failed = append(failed, n.log.Close())
	}
	failed = append(failed, r.net.Close())
	for _, claim := range r.ports {
		failed = append(failed, claim.Close())
	}
	return errors.Join(append(failed, os.RemoveAll(r.disks))...)
}

// Start starts every node that is not running.
func (r *Rig) Start() error {
	for _, n := range r.Nodes {
		if err := n.start(); err != nil {
			return err
		}
	}
	return nil
}

// Bootstrap starts a new cluster and waits until it is ready. It fails as soon as a node exits.
func (r *Rig) Bootstrap(ctx context.Context) error {
	if err := r.Start(); err != nil {
		return err
	}
	return r.servers.AwaitReady(ctx)
}

// Endpoints returns the comma-separated addresses of all nodes.
func (r *Rig) Endpoints() string { return r.servers.Endpoints() }

// Lockd returns a command that runs lockd on the clients' host.
func (r *Rig) Lockd(ctx context.Context, args ...string) *exec.Cmd {
	return r.Command(ctx, append([]string{r.binary}, args...)...)
}

// ClientsHost returns the address of the clients' host.
func (r *Rig) ClientsHost() string { return r.net.Hosts[0].Address.String() }

// Command returns a command that runs on the clients' host.
func (r *Rig) Command(ctx context.Context, args ...string) *exec.Cmd {
	full := r.net.Hosts[0].Command(args...)
	cmd := exec.CommandContext(ctx, full[0], full[1:]...)
	cmd.Env = append(withoutHostSettings(), "LOCKD_CONFIG="+os.DevNull)
	cmd.SysProcAttr = tether()
	if r.trust != nil {
		files := r.trust.client
		cmd.Env = append(cmd.Env, "LOCKD_CA="+files.CA, "LOCKD_CERT="+files.Cert, "LOCKD_KEY="+files.Key)
	}
	return cmd
}

// Dial opens a TCP connection from the clients' host.
func (r *Rig) Dial(ctx context.Context, address string) (net.Conn, error) {
	if r.rootless {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}
	return r.net.Hosts[0].Dial(ctx, address)
}

// Listen listens on a free port of the loopback address of the clients' host.
func (r *Rig) Listen() (l net.Listener, err error) {
	listen := func() error {
		l, err = net.Listen("tcp", "127.0.0.1:0")
		return err
	}
	if r.rootless {
		err = listen()
	} else {
		err = r.net.Hosts[0].Enter(listen)
	}
	return l, err
}

// Operator returns an operator's client on the clients' host. The caller must close it.
func (r *Rig) Operator() (*operator.Client, error) {
	return operator.Open(strings.Split(r.Endpoints(), ","), r.clientOptions())
}

func (r *Rig) clientOptions() remote.Options {
	o := remote.Options{Dial: r.Dial}
	if r.trust != nil {
		o.TLS = r.trust.client
	}
	return o
}

// Open returns a backend on the clients' host. It stays on the node at an address while that works,
// or follows the leader if the address is "". The caller must close it before the rig.
func (r *Rig) Open(address string) (backend.Backend, error) {
	o := r.clientOptions()
	o.Spread = address != ""
	b, err := remote.Open(strings.Split(cmp.Or(address, r.Endpoints()), ","), o)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// Get returns a curl command that prints a node's response to a GET, with a two-second timeout.
// args are passed to curl.
func (r *Rig) Get(ctx context.Context, n *Node, path string, args ...string) *exec.Cmd {
	url := "http://" + n.Address + path
	if r.trust != nil {
		url = "https://" + n.Address + path
		args = append([]string{"--cacert", r.trust.client.CA, "--cert", r.trust.client.Cert, "--key", r.trust.client.Key},
			args...)
	}
	return r.Command(ctx, append(append([]string{"curl", "-s", "-m", "2"}, args...), url)...)
}

// Leader returns the leader according to the first node that names a running one, or nil.
func (r *Rig) Leader(ctx context.Context) *Node {
	if i := r.servers.Leader(ctx); i >= 0 {
		return r.Nodes[i]
	}
	return nil
}

// Ready waits until every node has caught up with a leader. It even waits for a node that has
// exited, because a concurrent fault might restart it.
func (r *Rig) Ready(ctx context.Context) error {
	for _, n := range r.Nodes {
		for err := n.CheckReady(ctx); err != nil; err = n.CheckReady(ctx) {
			select {
			case <-ctx.Done():
				return fmt.Errorf("%s is not ready: %w", n.ID, err)
			case <-time.After(100 * time.Millisecond):
			}
		}
	}
	return nil
}
