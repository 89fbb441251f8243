package main

import (
	"context"
	"fmt"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// An etcdClient has the features that etcd's own Go client offers, for comparison.
type etcdClient struct {
	*clientv3.Client
	session *concurrency.Session
}

// openEtcd takes the members' endpoints.
func openEtcd(_ context.Context, args []string) (preparer, error) {
	client, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(args[0], ",")})
	if err != nil {
		return nil, err
	}
	session, err := concurrency.NewSession(client, concurrency.WithTTL(int(ttl.Seconds())))
	return etcdClient{client, session}.prepare, err
}

func (c etcdClient) prepare(ctx context.Context, feature string, size int) (workload, error) {
	name := fresh()
	switch feature {
	case "crowd":
		return alone(func(context.Context) error { return nil }), c.crowd(ctx, size)
	case "mutex":
		return alone(func(ctx context.Context) error { return etcdCycle(ctx, c.session, fresh()) }), nil
	case "contended":
		return c.contend(name, size)
	case "campaign":
		return alone(func(ctx context.Context) error {
			e := concurrency.NewElection(c.session, fresh())
			if err := e.Campaign(ctx, "web-1"); err != nil {
				return err
			}
			return e.Resign(ctx)
		}), nil
	case "store":
		return alone(func(ctx context.Context) error { return errorOf(c.Put(ctx, name, freshValue(size))) }), nil
	case "is_locked", "load":
		e := concurrency.NewElection(c.session, fmt.Sprint(queue, size))
		return alone(func(ctx context.Context) error { return errorOf(e.Leader(ctx)) }), nil
	case "list":
		prefix := fmt.Sprint(held, size, "/")
		return alone(func(ctx context.Context) error { return errorOf(c.Get(ctx, prefix, clientv3.WithPrefix())) }), nil
	}
	return workload{}, nil
}

func etcdCycle(ctx context.Context, s *concurrency.Session, name string) error {
	m := concurrency.NewMutex(s, name)
	if err := m.Lock(ctx); err != nil {
		return err
	}
	return m.Unlock(ctx)
}

// contend gives each caller a session, because a Mutex does not exclude the others of its session.
func (c etcdClient) contend(name string, callers int) (w workload, err error) {
	sessions := make([]*concurrency.Session, callers)
	for i := range sessions {
		if sessions[i], err = concurrency.NewSession(c.Client); err != nil {
			return workload{}, err
		}
		w.callers = append(w.callers, func(ctx context.Context) error { return etcdCycle(ctx, sessions[i], name) })
	}
	w.undo = func(context.Context) error {
		return parallel(callers, func(i int) error { return sessions[i].Close() })
	}
	return w, nil
}

// crowd writes the keys that waiters and holders would have.
func (c etcdClient) crowd(ctx context.Context, size int) error {
	return parallel(size, func(i int) error {
		puts := []clientv3.Op{clientv3.OpPut(fmt.Sprint(queue, size, "/", i), "10.0.0.7:8080")}
		for k := range namesPerMember {
			puts = append(puts, clientv3.OpPut(fmt.Sprint(held, size, "/", i, "-", k), ""))
		}
		return errorOf(c.Txn(ctx).Then(puts...).Commit())
	})
}
