package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// idles measures once what idle connections of Redis clients cost a node. Each has held a lock.
func idles(ctx context.Context, s *servers, _ time.Duration) (table, error) {
	nodes, leader, err := s.cluster(ctx)
	if err != nil {
		return table{}, err
	}
	before, err := nodes.MemoryOf(leader)
	if err != nil {
		return table{}, err
	}
	for i := range s.idle {
		r, err := harness.DialRedis(ctx, leader, "")
		if err != nil {
			return table{}, err
		}
		defer r.Close()
		if err := r.Want("OK", "SET", fmt.Sprint("idle/", i), "v", "NX", "PX", "1000"); err != nil {
			return table{}, err
		}
	}
	after, err := nodes.MemoryOf(leader)
	print := func(w io.Writer) {
		fmt.Fprintf(w, "idle connections\tMB of memory at the node\twithout them\n%d\t%.0f\t%.0f\n", s.idle, after/1e6, before/1e6)
	}
	return table{func(context.Context) error { return nil }, print}, err
}
