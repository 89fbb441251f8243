package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

// A hostedCluster has each node and each client on a host of its own, so that rules can delay or
// drop the IP packets between them. The clients run in this process, so they are this tree's.
type hostedCluster struct {
	network *netns.Network // the nodes' hosts come first
	nodes   launcher.Cluster
	clients []loadgen.Conn
	dir     string
}

// newHostedCluster creates the hosts, and starts nothing. The caller must call close.
func newHostedCluster(e *bench.Env, binary string, nodes, clients int) (c *hostedCluster, err error) {
	c = new(hostedCluster)
	if c.dir, err = os.MkdirTemp(e.Dir, "hosts-"); err != nil {
		return nil, err
	}
	key := filepath.Join(c.dir, "key")
	if err := os.WriteFile(key, []byte(rand.Text() + rand.Text())[:32], 0o600); err != nil {
		return nil, err
	}
	if c.network, err = netns.NewNetwork(nodes + clients); err != nil {
		return nil, err
	}
	var addresses []string
	for _, h := range c.network.Hosts[:nodes] {
		addresses = append(addresses, h.Address.String()+":7600")
	}
	c.nodes = launcher.NewCluster(binary, c.dir, addresses, "--cluster-key-file", key, "--insecure")
	for i, n := range c.nodes {
		n.Prefix = c.network.Hosts[i].Command()
		n.Get = getOnHost(c.network.Hosts[i], n.Address)
	}
	return c, nil
}

// start starts the nodes, and creates a client on each of the other hosts.
func (c *hostedCluster) start(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := c.nodes.Start(); err != nil {
		return err
	}
	if err := c.nodes.AwaitReady(ctx); err != nil {
		return err
	}
	for _, h := range c.network.Hosts[len(c.nodes):] {
		dial := loadgen.Backend(func() (backend.Backend, error) {
			return remote.Open(c.nodes.Addresses(), remote.Options{Dial: h.Dial})
		})
		client, err := dial(ctx)
		if err != nil {
			return err
		}
		c.clients = append(c.clients, client)
	}
	return nil
}

// close removes the clients, the nodes, their data and their hosts.
func (c *hostedCluster) close() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	for _, client := range c.clients {
		_ = client.Close(ctx) // its session ends with the cluster
	}
	c.nodes.Kill()
	_ = c.network.Close()
	_ = os.RemoveAll(c.dir) // bench.Run reports what cannot be removed
}

// getOnHost returns a launcher.Node.Get that runs on the node's own host, where no rule applies.
func getOnHost(h *netns.Host, address string) func(context.Context, string) ([]byte, error) {
	client := http.Client{Transport: &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) { return h.Dial(ctx, address) },
	}}
	return func(ctx context.Context, path string) ([]byte, error) {
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+path, nil)
		if err != nil {
			return nil, err
		}
		response, err := client.Do(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		if response.StatusCode != http.StatusOK {
			return nil, fmt.Errorf("%s: %s", request.URL, response.Status)
		}
		return io.ReadAll(response.Body)
	}
}

// A pace is the speed of one client.
type pace struct {
	acquireMillis   float64 // the median
	cyclesPerSecond float64
}

// measurePace acquires and releases a lock for the duration. Unlike loadgen.Measure, it uses a
// client that is already connected.
func measurePace(ctx context.Context, mutex loadgen.Mutex, duration time.Duration) (pace, error) {
	var acquires []float64
	began := time.Now()
	for sent := began; sent.Sub(began) < duration; sent = time.Now() {
		grant, err := mutex(ctx)
		if err != nil {
			return pace{}, err
		}
		acquires = append(acquires, time.Since(sent).Seconds()*1000)
		if err := grant.Release(ctx); err != nil {
			return pace{}, err
		}
	}
	return pace{bench.Median(acquires), float64(len(acquires)) / time.Since(began).Seconds()}, nil
}

// moveToLeader keeps a client busy until it has left its follower, which takes 100 responses and
// then a dial.
func moveToLeader(ctx context.Context, mutex loadgen.Mutex) error {
	for range 60 {
		grant, err := mutex(ctx)
		if err != nil {
			return err
		}
		if err := grant.Release(ctx); err != nil {
			return err
		}
	}
	_, err := measurePace(ctx, mutex, time.Second)
	return err
}
