package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// A side is one of the two builds, with a cluster that starts when it is first used.
type side struct {
	name    string
	lockd   string // the program
	client  string // the program whose clients measure the cluster: that of this tree, unless they cannot use it
	dir     string
	servers *harness.Servers
}

type sides [2]side // before and now

func (s *sides) stop() {
	for i := range s {
		if s[i].servers != nil {
			s[i].servers.Kill()
		}
	}
}

// cluster returns the nodes, of which one leads.
func (s *side) cluster(ctx context.Context) (*harness.Servers, error) {
	if s.servers != nil {
		return s.servers, nil
	}
	dir, err := os.MkdirTemp(s.dir, s.name)
	if err != nil {
		return nil, err
	}
	if s.servers, err = harness.Lockd(s.lockd, dir, nil); err != nil {
		return nil, err
	}
	_, err = s.servers.Leader(ctx)
	return s.servers, err
}

// bench measures the cluster.
func (s *side) bench(ctx context.Context, duration time.Duration, flags ...string) (result, error) {
	servers, err := s.cluster(ctx)
	if err != nil {
		return result{}, err
	}
	flags = append(flags, "--endpoints", strings.Join(servers.Addresses, ","))
	r, err := bench(ctx, s.client, duration, flags...)
	if err != nil && ctx.Err() == nil && s.client != s.lockd {
		fmt.Fprintf(os.Stderr, "Clients of this tree cannot use the earlier nodes, so each build is measured with its own: %v\n", err)
		s.client = s.lockd
		return bench(ctx, s.client, duration, flags...)
	}
	return r, err
}
