package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/lockd-io/lockd/jepsen/harness"
	"github.com/lockd-io/lockd/jepsen/workload"
	"github.com/lockd-io/lockd/lockapi"
)

// etcdConfig adds timeouts, because a partitioned server does not close its connections.
func etcdConfig(addresses []string) clientv3.Config {
	config := harness.EtcdConfig(addresses)
	config.DialTimeout, config.DialKeepAliveTime, config.DialKeepAliveTimeout = time.Second, time.Second, time.Second
	return config
}

// etcdClients is how many connections the clients of etcd share: each has one stream for all keep-alives.
const etcdClients = 4

// etcdLocker locks with the Mutex of etcd's library for Go, each time with a lease of its own. Half of them try, and half
// wait for waitMax. A lease is kept alive for a random time, so that some end while their client waits, or has the lock.
func etcdLocker(addresses []string, waitMax time.Duration) (locker, error) {
	var clients []*clientv3.Client
	for range etcdClients {
		client, err := clientv3.New(etcdConfig(addresses))
		if err != nil {
			return nil, err
		}
		clients = append(clients, client)
	}
	return func(ctx context.Context, name string, ttl time.Duration) (workload.Lease, error) {
		client := clients[rand.IntN(len(clients))]
		alive, stopKeepAlive := context.WithTimeout(context.Background(), time.Duration(rand.Int64N(int64(ttl))))
		session, err := harness.EtcdSession(ctx, alive, client, ttl)
		if err != nil { // there may be a lease, but nothing is locked
			stopKeepAlive()
			return workload.Lease{}, fmt.Errorf("%w: %w", lockapi.ErrUnavailable, err)
		}
		q := etcdWaiter{client: client, session: session, mutex: concurrency.NewMutex(session, name), stopKeepAlive: stopKeepAlive}
		if rand.IntN(2) == 0 {
			err = q.mutex.TryLock(ctx)
		} else {
			waiting, cancel := context.WithTimeout(ctx, waitMax)
			defer cancel()
			err = q.mutex.Lock(waiting)
		}
		if err != nil {
			return workload.Lease{}, q.withdraw(err)
		}
		unlock := q.unlock
		if rand.IntN(2) == 0 {
			unlock = q.revoke
		}
		return workload.Lease{Token: uint64(q.mutex.Header().Revision), Unlock: unlock, Renew: q.renew}, nil
	}, nil
}

// A etcdWaiter client of etcd has a key in the queue of a lock, with a lease of its own.
type etcdWaiter struct {
	client        *clientv3.Client
	session       *concurrency.Session
	mutex         *concurrency.Mutex
	stopKeepAlive func() // ends the keep-alives
}

// withdraw revokes the lease of a client that did not get the lock. Without its lease, the key is gone, or will never be
// there. Only if that is not answered, it may have the lock.
func (q *etcdWaiter) withdraw(cause error) error {
	ctx, done := context.WithTimeout(context.Background(), time.Second)
	defer done()
	q.stopKeepAlive()
	switch _, err := q.client.Revoke(ctx, q.session.Lease()); {
	case err != nil && !errors.Is(err, rpctypes.ErrLeaseNotFound):
		return errors.Join(lockapi.ErrUnknown, cause, err)
	case errors.Is(cause, concurrency.ErrLocked), errors.Is(cause, context.DeadlineExceeded):
		return fmt.Errorf("%w: %w", lockapi.ErrNotAcquired, cause)
	default:
		return fmt.Errorf("%w: %w", lockapi.ErrUnavailable, cause)
	}
}

// unlock deletes the key. Mutex.Unlock does the same, but does not tell whether it was there. The lease remains until its
// end.
func (q *etcdWaiter) unlock(ctx context.Context) error {
	q.stopKeepAlive()
	response, err := q.client.Txn(ctx).If(q.mutex.IsOwner()).Then(clientv3.OpDelete(q.mutex.Key())).Commit()
	if err == nil && !response.Succeeded {
		return lockapi.ErrNotHeld
	}
	return err
}

// revoke ends the lease, and with it the lock. If there is no lease, the outcome is unknown: the library repeats the call
// if the answer is lost, and then the first may have ended it.
func (q *etcdWaiter) revoke(ctx context.Context) error {
	q.stopKeepAlive()
	_, err := q.client.Revoke(ctx, q.session.Lease())
	return err
}

func (q *etcdWaiter) renew(ctx context.Context) error {
	_, err := q.client.KeepAliveOnce(ctx, q.session.Lease())
	if errors.Is(err, rpctypes.ErrLeaseNotFound) {
		return lockapi.ErrNotHeld
	}
	return err
}
