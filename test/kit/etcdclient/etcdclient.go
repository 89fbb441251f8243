// Package etcdclient sets up etcd's own Go client, for the workloads and benchmarks that use it.
package etcdclient

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"
)

// Config configures a silent client that balances calls over etcd members or lockd nodes.
func Config(addresses []string) clientv3.Config {
	return clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()}
}

// Session grants a lease within ctx, and keeps it alive until alive ends.
func Session(ctx, alive context.Context, client *clientv3.Client, ttl time.Duration) (*concurrency.Session, error) {
	lease, err := client.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return nil, err
	}
	return concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithContext(alive))
}
