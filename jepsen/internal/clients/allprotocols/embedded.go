package main

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// An embedding configures a node in this process.
type embedding struct {
	address string // HOST:PORT, matching its certificate; "" for no node
	key     string // cluster key file
	files   certs.Files
}

// embeddedID is the ID of the node in this process.
const embeddedID = "embedded"

// An embeddedNode is a non-voter in this process, and its client.
type embeddedNode struct {
	node        *cluster.Node
	credentials *certs.Credentials
	dir         string
	*lockapi.Client
}

// endNode closes the embedded node on SIGHUP, which signals that its cluster is lost. It runs until
// ctx ends.
func (w *world) endNode(ctx context.Context) {
	lost := make(chan os.Signal, 1)
	signal.Notify(lost, syscall.SIGHUP)
	defer signal.Stop(lost)
	for {
		select {
		case <-lost:
			if n := w.embedded.Load(); n != nil {
				_ = n.Abort()
			}
		case <-ctx.Done():
			return
		}
	}
}

// beNode joins this process to the cluster as a node. It starts over if the cluster was lost and
// restored from a backup.
func beNode(ctx context.Context, c *client) error {
	n := c.session.embedded
	if n != nil {
		ready, done := context.WithTimeout(ctx, lateFor)
		defer done()
		if n.node.WaitHealthy(ready) == nil {
			return nil
		}
		n.close()
		c.session.embedded = nil
	}
	n, err := c.embed(ctx)
	if err == nil {
		c.session.embedded = n
	}
	return err
}

// inNode locks with lockapi through the embedded node.
func inNode(ctx context.Context, c *client, name string) (*hold, error) {
	ctx, done := context.WithTimeout(ctx, lateFor)
	defer done()
	return c.acquire(ctx, c.session.embedded.Client, name)
}

func (c *client) embed(ctx context.Context) (_ *embeddedNode, err error) {
	n := new(embeddedNode)
	defer func() {
		if err != nil {
			n.close()
		}
	}()
	host, _, _ := strings.Cut(c.embedding.address, ":")
	if n.credentials, err = certs.OpenNode(nil, c.embedding.files, embeddedID, host); err != nil {
		return nil, err
	}
	key, err := os.ReadFile(c.embedding.key)
	if err != nil {
		return nil, err
	}
	if n.dir, err = os.MkdirTemp("", "lockd-embedded-*"); err != nil {
		return nil, err
	}
	n.node, err = cluster.Open(cluster.Config{
		ID: embeddedID, DataDir: n.dir, Listen: c.embedding.address, Join: c.nodes.addresses,
		ClusterKey: []byte(strings.TrimSpace(string(key))), Credentials: n.credentials,
	})
	if err != nil {
		return nil, err
	}
	c.embedded.Store(n.node)
	// An earlier instance of this node might still be a member.
	for _, change := range [][]string{{"remove", embeddedID}, {"add", embeddedID, c.embedding.address, "--non-voter"}} {
		args := append([]string{"members", "--endpoints", strings.Join(c.nodes.addresses, ","), "--timeout",
			lateFor.String()}, change...)
		err = exec.CommandContext(ctx, c.lockd, args...).Run()
	}
	if err != nil {
		return nil, err
	}
	ready, done := context.WithTimeout(ctx, lateFor)
	defer done()
	if err := n.node.WaitHealthy(ready); err != nil {
		return nil, err
	}
	n.Client, err = lockapi.New(n.node.Backend(), lockapi.Options{TTL: ttl})
	return n, err
}

// close releases the node's resources, without removing it from the cluster.
func (n *embeddedNode) close() {
	var failed error
	if n.Client != nil {
		closing, done := context.WithTimeout(context.Background(), ttl)
		defer done()
		failed = n.Client.Close(closing)
	}
	if n.node != nil {
		failed = errors.Join(failed, n.node.Abort())
	}
	if n.credentials != nil {
		n.credentials.Close()
	}
	_, _ = failed, os.RemoveAll(n.dir)
}
