package main

import (
	"context"
	"fmt"
	"io"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/lockd-io/lockd/jepsen/harness"
)

const (
	ttl     = 3600 // seconds: none ends before it was measured
	writers = 64
)

// A load is a number of things that a cluster has to remember.
type load struct {
	name string
	add  func(ctx context.Context, c *clientv3.Client, leases []clientv3.LeaseID, i int) error
}

var loads = []load{{"held key", addKey}, {"idle lease", addLease}}

// addKey does what concurrency.Mutex does, but its leases have many keys.
func addKey(ctx context.Context, c *clientv3.Client, leases []clientv3.LeaseID, i int) error {
	lease := leases[i%len(leases)]
	key := fmt.Sprintf("held/%d/%x", i, lease)
	r, err := c.Txn(ctx).If(clientv3.Compare(clientv3.CreateRevision(key), "=", 0)).Then(clientv3.OpPut(key, "", clientv3.WithLease(lease))).Commit()
	if err == nil && !r.Succeeded {
		err = fmt.Errorf("%s is there", key)
	}
	return err
}

func addLease(ctx context.Context, c *clientv3.Client, _ []clientv3.LeaseID, _ int) error {
	_, err := c.Grant(ctx, ttl)
	return err
}

// memory compares what nodes of both services need.
func memory(ctx context.Context, p *plan, w io.Writer) error {
	fmt.Fprintln(w, "memory of a node\tlockd: bytes\tetcd: bytes\tlockd: times as much")
	for _, l := range loads {
		var both [2][]float64
		for range p.rounds {
			for i, s := range []*service{&p.lockd, &p.etcd} {
				bytes, err := l.measure(ctx, s, p)
				if err != nil {
					return fmt.Errorf("%s, %s: %w", l.name, s.program, err)
				}
				both[i] = append(both[i], bytes)
			}
		}
		fmt.Fprintf(w, "%s\t%.0f\t%.0f\t%.2f\n", l.name, harness.Median(both[0]), harness.Median(both[1]), harness.Ratio(both[0], both[1]))
	}
	return nil
}

// measure returns the growth of a new cluster's nodes for each item.
func (l *load) measure(ctx context.Context, s *service, p *plan) (bytes float64, err error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c, err := s.start(ctx, p.dir)
	if err != nil {
		return 0, err
	}
	defer c.Kill()
	connection, err := connect(c.Addresses...)
	if err != nil {
		return 0, err
	}
	defer connection.Close()
	var leases []clientv3.LeaseID
	for range 8 {
		lease, err := connection.Grant(ctx, ttl)
		if err != nil {
			return 0, err
		}
		leases = append(leases, lease.ID)
	}
	before, err := c.Memory()
	if err != nil {
		return 0, err
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(writers)
	for i := range p.items {
		all.Go(func() error { return l.add(ctx, connection, leases, i) })
	}
	if err := all.Wait(); err != nil {
		return 0, err
	}
	after, err := c.Memory()
	return (after - before) / float64(p.items), err
}
