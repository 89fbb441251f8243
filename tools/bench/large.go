package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/test/kit/etcdclient"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/tools/bench/internal/bench"
)

const (
	largeLocks  = 256_000
	heldClients = 50 // each has its own IP address, because nodes enforce per-client quotas
	heldBatch   = 20
)

// A largeServer is a cluster of one server that holds many locks. It runs only while it is
// measured.
type largeServer struct {
	service bench.Service
	locks   int
	hold    func(ctx context.Context, address string, locks int) error
	// snapshot makes the server write its whole state once, and calls begin just before.
	snapshot func(ctx context.Context, s *bench.Server, begin func() error) error
	servers  bench.Cluster // filled on first use
}

func largeLockd(binary string, locks int) *largeServer {
	return &largeServer{service: bench.Lockd(binary, nil), locks: locks, hold: holdRedisKeys, snapshot: lockdSnapshot}
}

func largeEtcd(binary string, locks int) *largeServer {
	return &largeServer{service: bench.Etcd(binary), locks: locks, hold: holdEtcdKeys, snapshot: etcdSnapshot}
}

// largeTable compares one lockd node with one etcd member.
func largeTable(e *bench.Env, etcd string) bench.Table {
	contender := func(name string, l *largeServer) bench.Contender {
		return bench.Contender{Name: name, Measure: func(ctx context.Context) ([]float64, error) {
			return l.measure(ctx, e)
		}}
	}
	cases := func(context.Context) (all []bench.Case, _ error) {
		for _, locks := range []int{largeLocks, 1_000_000} {
			all = append(all, bench.Case{Name: fmt.Sprint(locks, " locks"), Contenders: []bench.Contender{
				contender("lockd", largeLockd(e.Lockd, locks)),
				contender("etcd", largeEtcd(etcd, locks)),
			}})
		}
		return all, nil
	}
	columns := []bench.Column{
		{Name: "restart, CPU s", Ratio: true}, {Name: "snapshot, CPU s", Ratio: true}, {Name: "peak MB", Ratio: true},
	}
	return bench.Table{Name: "large", Title: "one server", Columns: columns, Cases: cases}
}

// measure returns the CPU seconds of a restart and of a snapshot, and the peak of resident memory
// during that snapshot, in MB.
func (l *largeServer) measure(ctx context.Context, e *bench.Env) ([]float64, error) {
	if l.servers == nil {
		if err := l.fill(ctx, e); err != nil {
			return nil, fmt.Errorf("holding %d locks: %w", l.locks, err)
		}
	}
	s := l.servers[0]
	defer s.Kill()
	if err := s.Start(); err != nil {
		return nil, err
	}
	if err := l.service.AwaitReady(ctx, l.servers); err != nil {
		return nil, err
	}
	restart := l.servers.Processes().CPUTime()
	var before float64
	err := l.snapshot(ctx, s, func() error {
		before = l.servers.Processes().CPUTime()
		return l.servers.Processes().ResetPeakMemory()
	})
	process := l.servers.Processes()
	return []float64{restart, process.CPUTime() - before, process.PeakMemory() / 1e6}, err
}

// fill ends with a snapshot, or lockd would replay a log whose length is a matter of chance.
func (l *largeServer) fill(ctx context.Context, e *bench.Env) (err error) {
	l.service.Servers = 1
	if l.servers, err = e.Start(ctx, l.service); err != nil {
		return err
	}
	s := l.servers[0]
	defer s.Kill()
	if err := l.hold(ctx, s.Address, l.locks); err != nil {
		return err
	}
	return l.snapshot(ctx, s, func() error { return nil })
}

// lockdSnapshot restarts the node with an interval, since no command requests a snapshot. The
// first one only clears away the garbage of that restart.
func lockdSnapshot(ctx context.Context, s *bench.Server, begin func() error) error {
	s.Kill()
	if err := s.Start("--snapshot-interval", "500ms"); err != nil {
		return err
	}
	if err := awaitSnapshot(ctx, s.Address); err != nil {
		return err
	}
	return errors.Join(begin(), awaitSnapshot(ctx, s.Address))
}

// snapshotPoll is long, because the node's CPU time includes its responses.
const snapshotPoll = 100 * time.Millisecond

// awaitSnapshot changes a node's state, and waits until it has completed another snapshot.
func awaitSnapshot(ctx context.Context, address string) error {
	var before int
	err := bench.Retry(ctx, func(ctx context.Context) (err error) {
		before, err = snapshotsTaken(ctx, address)
		return errors.Join(err, bench.RedisOnce(ctx, address, "OK", "SET", "changed", "v", "PX", "3600000"))
	})
	if err != nil {
		return err
	}
	return bench.Retry(ctx, func(ctx context.Context) error {
		time.Sleep(snapshotPoll)
		if taken, err := snapshotsTaken(ctx, address); err != nil || taken > before {
			return err
		}
		return errors.New("the node has taken no snapshot")
	})
}

func snapshotsTaken(ctx context.Context, address string) (int, error) {
	text, err := launcher.Get(ctx, "http://"+address+"/metrics")
	if err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(text), "\n"+`lockd_snapshots_total{kind="taken"} `)
	number, _, _ := strings.Cut(rest, "\n")
	return strconv.Atoi(number)
}

// etcdSnapshot streams etcd's database, as for a new member or a backup. etcd's own snapshots
// contain no keys, because it writes those to the database as they change.
func etcdSnapshot(ctx context.Context, s *bench.Server, begin func() error) error {
	client, err := clientv3.New(etcdclient.Config([]string{s.Address}))
	if err != nil {
		return err
	}
	defer client.Close()
	if err := begin(); err != nil {
		return err
	}
	response, err := client.SnapshotWithVersion(ctx)
	if err != nil {
		return err
	}
	defer response.Snapshot.Close()
	_, err = io.Copy(io.Discard, response.Snapshot)
	return err
}

// heldName returns the name of the i-th lock. As with real IDs, their order is not that of the
// acquires.
func heldName(i int) string { return fmt.Sprintf("order/%016x", uint64(i)*0x9e3779b97f4a7c15) }

// holdRedisKeys acquires locks on lockd as Redis keys, which every build understands.
func holdRedisKeys(ctx context.Context, address string, locks int) error {
	return loadgen.Parallel(heldClients, func(client int) error {
		r, err := bench.DialRedis(ctx, address, fmt.Sprint("127.0.1.", client+1))
		if err != nil {
			return err
		}
		defer r.Close()
		for first := client * heldBatch; first < locks && err == nil; first += heldClients * heldBatch {
			err = bench.Retry(ctx, func(context.Context) error { return holdBatch(r, first) })
		}
		return err
	})
}

// holdBatch can be retried if an overloaded node rejects some of its commands, since SET NX leaves
// the keys of an earlier attempt as they are.
func holdBatch(r *bench.RedisConn, first int) error {
	for i := range heldBatch {
		name := heldName(first + i)
		r.Queue("SET", name, name, "NX", "PX", "3600000") // distinct values are distinct holders
	}
	failure := r.Flush()
	for range heldBatch {
		if _, err := r.Reply(); err != nil {
			failure = err
		}
	}
	return failure
}

// holdEtcdKeys creates keys as concurrency.Mutex names them, but with shared leases.
func holdEtcdKeys(ctx context.Context, address string, locks int) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute) // the client waits forever for a dead server
	defer cancel()
	client, err := clientv3.New(etcdclient.Config([]string{address}))
	if err != nil {
		return err
	}
	defer client.Close()
	return loadgen.Parallel(heldClients, func(c int) error {
		lease, err := client.Grant(ctx, idleTTL)
		for first := c * heldBatch; first < locks && err == nil; first += heldClients * heldBatch {
			var puts []clientv3.Op
			for i := range heldBatch {
				key := fmt.Sprintf("%s/%x", heldName(first+i), lease.ID)
				puts = append(puts, clientv3.OpPut(key, "", clientv3.WithLease(lease.ID)))
			}
			_, err = client.Txn(ctx).Then(puts...).Commit()
		}
		return err
	})
}
