package main

import (
	"context"
	"fmt"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// etcdCycles has 64 clients lock by etcd's own library, each its own name, with a lease of its own.
func etcdCycles(ctx context.Context, s *side, duration time.Duration) ([]float64, error) {
	const clients, connections = 64, 8
	servers, err := s.cluster(ctx)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, duration+time.Minute) // the library waits forever for nodes that have ended
	defer cancel()
	var all [connections]*clientv3.Client
	for i := range all {
		if all[i], err = clientv3.New(clientv3.Config{Endpoints: servers.Addresses, Logger: zap.NewNop()}); err != nil {
			return nil, err
		}
		defer all[i].Close()
	}
	rate, err := harness.Cycles(clients, duration, func(i int, cycles *harness.Counter) error {
		session, err := concurrency.NewSession(all[i%connections], concurrency.WithContext(ctx))
		if err != nil {
			return err
		}
		mutex := concurrency.NewMutex(session, fmt.Sprint("lock/", i))
		for cycles.Continue() {
			if err := mutex.Lock(ctx); err != nil {
				return err
			}
			if err := mutex.Unlock(ctx); err != nil {
				return err
			}
			cycles.Done()
		}
		return session.Close()
	})
	return []float64{rate}, err
}
