package bench

import (
	"context"
	"errors"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
)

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
					session, err := etcdclient.Session(ctx, context.Background(), client, ttl)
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
