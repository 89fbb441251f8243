package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// protocols compares a cluster of three nodes with one redis-server: both answer when a lock is on disk.
func protocols(ctx context.Context, s *servers, duration time.Duration) (table, error) {
	var at [2]string
	var err error
	if _, at[0], err = s.cluster(ctx); err != nil {
		return table{}, err
	}
	if at[1], err = s.redis("--appendonly", "yes", "--appendfsync", "always"); err != nil {
		return table{}, err
	}
	connections := []int{1, 64, 1024}
	rates := make(map[int][2][]float64)
	round := func(ctx context.Context) error {
		for _, n := range connections {
			all := rates[n]
			for i, address := range at {
				rate, err := harness.RedisCycles(ctx, address, n, duration)
				if err != nil {
					return err
				}
				all[i] = append(all[i], rate)
			}
			rates[n] = all
		}
		return nil
	}
	print := func(w io.Writer) {
		fmt.Fprintln(w, "connections\tlockd, three nodes: locks/s\tredis-server, appendfsync always: locks/s\tlockd: times as many")
		for _, n := range connections {
			all := rates[n]
			fmt.Fprintf(w, "%d\t%.0f\t%.0f\t%.2f\n", n, harness.Median(all[0]), harness.Median(all[1]), harness.Ratio(all[0], all[1]))
		}
	}
	return table{round, print}, nil
}
