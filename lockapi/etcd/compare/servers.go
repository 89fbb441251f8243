package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// nodes is how many each cluster has.
const nodes = 3

// A service is a program, and the arguments for its node i. Nodes have an address for clients, and another
// that they may use among themselves.
type service struct {
	program   string
	arguments func(i int, dir string, addresses, others []string) []string
}

func lockdNode(i int, dir string, addresses, _ []string) []string {
	return []string{"serve", "--node-id", fmt.Sprint("n", i), "--data-dir", dir, "--listen", addresses[i],
		"--join", strings.Join(addresses, ","), "--bootstrap-expect", fmt.Sprint(nodes), "--no-gossip", "--log-level", "error"}
}

func etcdNode(i int, dir string, addresses, others []string) []string {
	var all []string
	for i, address := range others {
		all = append(all, fmt.Sprintf("n%d=http://%s", i, address))
	}
	address, other := "http://"+addresses[i], "http://"+others[i]
	return []string{"--name", fmt.Sprint("n", i), "--data-dir", dir, "--log-level", "error", "--initial-cluster", strings.Join(all, ","),
		"--listen-client-urls", address, "--advertise-client-urls", address, "--listen-peer-urls", other, "--initial-advertise-peer-urls", other}
}

// start starts a cluster, and waits until each node has answered a client.
func (s *service) start(ctx context.Context, dir string) (*harness.Servers, error) {
	dir, err := os.MkdirTemp(dir, filepath.Base(s.program)+"-")
	if err != nil {
		return nil, err
	}
	all, err := harness.FreeAddresses(2 * nodes)
	if err != nil {
		return nil, err
	}
	var commands []*exec.Cmd
	for i := range nodes {
		commands = append(commands, exec.Command(s.program, s.arguments(i, filepath.Join(dir, fmt.Sprint(i)), all[:nodes], all[nodes:])...))
	}
	c, err := harness.Launch(all[:nodes], commands...)
	if err != nil {
		return nil, err
	}
	for _, address := range c.Addresses {
		if err := ready(ctx, address); err != nil {
			c.Kill()
			return nil, fmt.Errorf("%s at %s is not ready: %w", s.program, address, err)
		}
	}
	return c, nil
}

// ready waits until a node answers, for which it needs a leader.
func ready(ctx context.Context, address string) error {
	client, err := connect(address)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		one, cancel := context.WithTimeout(ctx, time.Second)
		_, err := client.Get(one, "ready")
		cancel()
		if err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// connect returns a client that takes the nodes in turn.
func connect(addresses ...string) (*clientv3.Client, error) {
	return clientv3.New(clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()})
}
