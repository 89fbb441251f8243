package main

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// runWithNative runs the clients of leases, and as many native clients of lockd (gRPC and sessions) that want the same names,
// now and then shared.
func runWithNative(ctx context.Context, leases *workload.Leases, nodes []string) (h history.History, err error) {
	record := history.NewRecorder()
	native := workload.Load{
		Seed: leases.Seed, Clients: leases.Clients, Pinned: leases.Clients / 2, Time: leases.Time, TTL: leases.TTL, Wait: leases.Wait, Timeout: leases.TTL,
		RenameEvery: 2 * leases.TTL, Rest: leases.TTL / 200, // otherwise they would have the locks nearly all the time
	}
	for _, name := range leases.Names {
		native.Names = append(native.Names, workload.Name{Name: name, Shared: true})
	}
	for _, node := range nodes {
		backend, err := remote.Open([]string{node}, remote.Options{})
		if err != nil {
			return nil, err
		}
		defer func() { err = errors.Join(err, backend.Close()) }()
		native.Backends = append(native.Backends, backend)
	}
	ended := make(chan error, 1)
	go func() { ended <- native.Run(ctx, record) }()
	leases.Run(ctx, record)
	err = <-ended
	return renumber(record.History()), err
}

// renumber gives the clients and sessions of two loads numbers that differ. Only native operations name a node. What those
// tell of other clients, or of their order among all, is left out: sessions and positions are only known of native ones.
func renumber(all history.History) (h history.History) {
	for _, o := range all {
		o.Client, o.Session = 2*o.Client, 2*o.Session
		if o.Node != "" {
			o.Client++
			o.Session++
			o.At, o.Queued = nil, nil
		}
		if o.Kind != history.Inspect {
			h = append(h, o)
		}
	}
	return h
}
