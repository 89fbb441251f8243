package main

import (
	"context"
	"net"
	"os"
	"os/exec"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// servers are the processes of a table.
type servers struct {
	dir     string
	lockd   string // the program
	idle    int    // connections, for idles
	running []*harness.Servers
}

// redis starts a redis-server and returns its address.
func (s *servers) redis(options ...string) (string, error) {
	all, err := harness.FreeAddresses(1)
	if err != nil {
		return "", err
	}
	host, port, _ := net.SplitHostPort(all[0])
	dir, err := os.MkdirTemp(s.dir, "redis-")
	if err != nil {
		return "", err
	}
	command := exec.Command("redis-server", append([]string{"--bind", host, "--port", port, "--dir", dir, "--save", ""}, options...)...)
	running, err := harness.Launch(all, command)
	if err != nil {
		return "", err
	}
	s.running = append(s.running, running)
	for end := time.Now().Add(time.Minute); ; time.Sleep(10 * time.Millisecond) {
		r, err := harness.DialRedis(context.Background(), all[0], "")
		if err == nil {
			err = r.Want("PONG", "PING")
			r.Close()
		}
		if err == nil || time.Now().After(end) {
			return all[0], err
		}
	}
}

// cluster starts three nodes of lockd and returns them, and the address of the one that leads.
func (s *servers) cluster(ctx context.Context) (*harness.Servers, string, error) {
	dir, err := os.MkdirTemp(s.dir, "lockd-")
	if err != nil {
		return nil, "", err
	}
	nodes, err := harness.Lockd(s.lockd, dir, nil)
	if err != nil {
		return nil, "", err
	}
	s.running = append(s.running, nodes)
	leader, err := nodes.Leader(ctx)
	return nodes, leader, err
}

// stop ends all servers, whose data is no longer needed.
func (s *servers) stop() {
	for _, one := range s.running {
		one.Kill()
	}
	s.running = nil
}
