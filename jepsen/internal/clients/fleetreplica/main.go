// Fleetreplica is a replica of a service that embeds lockd with package fleet. Package fleetbed
// starts it, and reads its journals.
//
// It prints a history.ReplicaState repeatedly until it is ready, after each grant of its own lock,
// and on SIGHUP. It appends its holds of the contended locks to the file -holds. On SIGALRM, it
// stores a log segment's worth of values. On SIGUSR1, it reports all holders. On SIGTERM, it leaves
// the fleet.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"os/signal"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/cluster/fleet"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
)

// period is the pause between two grants of a replica's own lock, and so the resolution of a stall.
const period = 100 * time.Millisecond

// floodSize is more than the 16 MiB of a log segment.
const floodSize = 20 << 20

// flooders store concurrently, because one at a time would need thousands of commits.
const flooders = 32

type replica struct {
	*fleet.Replica
	client int
	holds  string
	idle   bool

	flooded   atomic.Int64 // bytes
	reporting sync.Mutex   // keeps the reports in the order in which their readiness was read
}

func main() {
	var r replica
	flag.IntVar(&r.client, "client", 0, "this replica's number in the journals")
	flag.StringVar(&r.holds, "holds", "", "file to which all replicas append their holds")
	flag.BoolVar(&r.idle, "idle", false, "take no locks")
	server := flag.String("dns", "", "HOST:PORT of the DNS server, instead of /etc/resolv.conf's")
	flag.Parse()
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, nil)))
	net.DefaultResolver.PreferGo = true
	net.DefaultResolver.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, *server)
	}
	check(r.run())
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "fleetreplica:", err)
		os.Exit(1)
	}
}

func (r *replica) run() (err error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	floods := make(chan os.Signal, 1)
	signal.Notify(floods, syscall.SIGALRM)
	listings := make(chan os.Signal, 1)
	signal.Notify(listings, syscall.SIGUSR1)
	r.Replica, err = fleet.Open(ctx, fleet.Config{
		Join: strings.Split(os.Getenv("LOCKD_PEERS"), ","), Key: []byte(os.Getenv("LOCKD_FLEET_KEY")),
		MinReplicas: 1, // so that the other rules alone must prevent a second cluster
		Logger:      slog.Default(),
	})
	if ctx.Err() != nil && err != nil {
		return nil
	} else if err != nil {
		return err
	}
	var load sync.WaitGroup
	load.Go(func() { r.reportStart(ctx) })
	if !r.idle {
		load.Go(func() { r.probe(ctx) })
		load.Go(func() { r.keep(ctx) })
		load.Go(func() { r.contend(ctx, "a") })
		load.Go(func() { r.contend(ctx, "b") })
	}
	for ctx.Err() == nil {
		r.report(r.state(ctx))
		select {
		case <-hangups:
		case <-listings:
			load.Go(func() { r.reportListing(ctx) })
		case <-floods:
			for i := range flooders {
				load.Go(func() { r.flood(ctx, fmt.Sprint("flood/", i)) })
			}
		case <-ctx.Done():
		case <-r.Done():
			return errors.Join(errors.New("the node has stopped"), r.Err())
		}
	}
	slog.Info("leaving")
	load.Wait()
	return r.Close(context.Background())
}

func (r *replica) state(ctx context.Context) history.ReplicaState {
	status, _ := r.Admin().Status(ctx) // an empty state says as much as the error
	s := history.ReplicaState{
		Client: r.client, At: history.HostClock(), ID: status.Node, Cluster: status.ClusterID,
		Leader: status.Leader, Term: uint64(status.Term),
		Spare: status.Fleet != nil && status.Fleet.Spare, Voters: make(map[string]bool),
		Flooded: int(100 * r.flooded.Load() / floodSize),
	}
	for _, node := range status.Nodes {
		if node.Voter {
			s.Voters[node.ID] = node.Alive
		}
	}
	return s
}

func (r *replica) report(s history.ReplicaState) {
	r.reporting.Lock()
	defer r.reporting.Unlock()
	s.Ready = r.Ready() == nil
	check(json.NewEncoder(os.Stdout).Encode(s))
}

// reportStart reports often until the replica is ready, as the most eager probe would ask.
func (r *replica) reportStart(ctx context.Context) {
	for ready := false; !ready && wait.For(ctx, nil, period/2); {
		ready = r.Ready() == nil
		r.report(r.state(ctx))
	}
}

// reportListing reports the holders of all locks, unless it cannot read them.
func (r *replica) reportListing(ctx context.Context) {
	listing := make(map[string][]history.Holder)
	for lock, err := range r.Client().List(ctx, "") {
		if err != nil {
			return
		}
		for _, h := range lock.Holders {
			listing[lock.Name] = append(listing[lock.Name], history.Holder{Session: uint64(h.Session), Token: uint64(h.Token)})
		}
	}
	s := r.state(ctx)
	s.Listing = listing
	r.report(s)
}

// flood stores values until every member has needed a new log segment. A member does not notice a
// full disk before that.
func (r *replica) flood(ctx context.Context, name string) {
	value := strings.Repeat("x", api.StoredSizeMax)
	for r.flooded.Load() < floodSize && ctx.Err() == nil {
		grant, err := r.Client().Mutex(name).Acquire(ctx)
		if err != nil {
			wait.For(ctx, nil, period)
			continue
		}
		for r.flooded.Load() < floodSize && grant.StoreEphemeral(ctx, value) == nil {
			r.flooded.Add(int64(len(value)))
		}
		_ = grant.Release(ctx) // fails if the lock is lost
	}
}

// do calls f under a lock, again and again, with pauses.
func (r *replica) do(ctx context.Context, name string, pause time.Duration, f func(*lockapi.Grant)) {
	for ; ctx.Err() == nil; wait.For(ctx, nil, pause) {
		grant, err := r.Client().Mutex(name).Acquire(ctx)
		if err == nil {
			f(grant)
			err = grant.Release(ctx)
		}
		if err != nil && ctx.Err() == nil {
			slog.Info("lock failed", "name", name, "error", err)
		}
	}
}

// probe takes a lock that no other replica wants, so only the fleet itself can delay it.
func (r *replica) probe(ctx context.Context) {
	last := time.Now()
	r.do(ctx, fmt.Sprint("own/", r.client), period, func(grant *lockapi.Grant) {
		if stall := time.Since(last); stall > 4*period {
			slog.Info("granted after a stall", "stall", stall)
		}
		last = time.Now()
		s := r.state(ctx)
		s.Granted = grant.Valid()
		r.report(s)
	})
}

// keep holds a lock for as long as the replica runs, as an elected leader would.
func (r *replica) keep(ctx context.Context) {
	r.do(ctx, fmt.Sprint("kept/", r.client), period, func(grant *lockapi.Grant) {
		select {
		case <-ctx.Done():
		case <-grant.Done():
			s := r.state(ctx)
			s.Lost = ctx.Err() == nil
			r.report(s)
		}
	})
}

// contend holds a lock that every replica wants. It is nearly always held, so faults hit holders.
func (r *replica) contend(ctx context.Context, name string) {
	journal, err := os.OpenFile(r.holds, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	check(err)
	defer journal.Close()
	r.do(ctx, name, period, func(grant *lockapi.Grant) {
		hold := history.Hold{Client: r.client, Name: name, Token: uint64(grant.TokenOf(name)), From: history.HostClock()}
		for checks := 2 + rand.IntN(10); checks > 0; checks-- {
			hold.To = history.HostClock()
			if !grant.Valid() {
				return
			}
			check(history.WriteHold(journal, hold))
			wait.For(ctx, nil, period/4)
		}
	})
}
