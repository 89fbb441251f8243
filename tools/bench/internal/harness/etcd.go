package harness

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/internal/loadgen"
)

// EtcdConfig configures a silent client that balances calls over etcd members or lockd nodes.
func EtcdConfig(addresses []string) clientv3.Config {
	return clientv3.Config{Endpoints: addresses, Logger: zap.NewNop()}
}

// EtcdSession grants a lease within ctx, and keeps it alive until alive ends.
func EtcdSession(ctx, alive context.Context, client *clientv3.Client, ttl time.Duration) (*concurrency.Session, error) {
	lease, err := client.Grant(ctx, int64(ttl.Seconds()))
	if err != nil {
		return nil, err
	}
	return concurrency.NewSession(client, concurrency.WithLease(lease.ID), concurrency.WithContext(alive))
}

// EtcdMutex is the adapter for etcd's concurrency.Mutex. Each client has its own session, opened on
// first use and again after it expires. The token is the revision at which the lock was acquired.
func EtcdMutex(config clientv3.Config, ttl time.Duration) loadgen.Dial {
	return func(context.Context) (loadgen.Conn, error) {
		client, err := clientv3.New(config)
		if err != nil {
			return loadgen.Conn{}, err
		}
		var mu sync.Mutex // guards sessions
		var sessions []*concurrency.Session
		mutex := func(name string) loadgen.Mutex {
			var l etcdLease
			return func(ctx context.Context) (loadgen.Grant, error) {
				if l.session == nil || !l.Valid() {
					session, err := EtcdSession(ctx, context.Background(), client, ttl)
					if err != nil {
						return loadgen.Grant{}, err
					}
					mu.Lock()
					l.session, sessions = session, append(sessions, session)
					mu.Unlock()
				}
				l.mutex = concurrency.NewMutex(l.session, name)
				if err := l.mutex.Lock(ctx); err != nil {
					return loadgen.Grant{}, err
				}
				return loadgen.Grant{Token: uint64(l.mutex.Header().Revision), Lease: l}, nil
			}
		}
		return loadgen.Conn{Mutex: mutex, Close: func(context.Context) error {
			err := loadgen.Parallel(len(sessions), func(i int) error { return sessions[i].Close() })
			return errors.Join(err, client.Close())
		}}, nil
	}
}

type etcdLease struct {
	session *concurrency.Session
	mutex   *concurrency.Mutex
}

func (l etcdLease) Valid() bool                       { return l.session.Ctx().Err() == nil }
func (l etcdLease) Release(ctx context.Context) error { return l.mutex.Unlock(ctx) }
