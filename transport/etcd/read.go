package etcd

import (
	"context"
	"runtime"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/service"
)

// Reads do not go through the log, where all clients would wait for them. A node answers them from a view of the keyspace that has
// everything acknowledged before. A large read takes its CPU time in pieces, and shares it with the other large reads.

// largeReads has a slot for each large read that may run at the same time.
type largeReads chan struct{}

// newLargeReads leaves at least half of the CPUs to everything else, unless there is only one.
func newLargeReads() largeReads { return make(largeReads, max(1, runtime.GOMAXPROCS(0)/2)) }

// A largeRead is a read that may need a slot. The zero value with its slots has none yet.
type largeRead struct {
	slots largeReads
	runs  bool
}

// largeAnswer is the size of an answer that needs a slot until it is encoded, in bytes: meanwhile a node has
// several copies.
const largeAnswer = 256 << 10

// pause gives the slot to the read that has waited longest, and waits for the next one.
func (r *largeRead) pause(ctx context.Context) error {
	r.end()
	select {
	case r.slots <- struct{}{}:
		r.runs = true
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// end gives the slot back, if the read has one.
func (r *largeRead) end() {
	if r.runs {
		<-r.slots
		r.runs = false
	}
}

// read answers a transaction that only reads; the error is one of gRPC. Clients that hold or await a lock without a key of etcd's get
// one when somebody first asks about its queue: only that needs an entry of the log, once.
func (s *Server) read(ctx context.Context, t *keyspace.Txn, stale bool) (*keyspace.Response, error) {
	for {
		view, err := s.view(ctx, stale)
		if err != nil {
			return nil, err
		}
		hidden := view.HiddenQueue(t)
		if !stale && (hidden != keyspace.Interval{} || view.Recovering) {
			if err := s.showQueue(ctx, hidden); err != nil {
				return nil, err
			}
			continue
		}
		limited, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		service.UntilReplied(ctx, func() {}) // an earlier read of the same request keeps its slot no longer
		r := largeRead{slots: s.largeReads}
		answer, err := view.Read(t, func() error { return r.pause(limited) })
		if err == nil && !r.runs && answer.Size() > largeAnswer {
			err = r.pause(limited)
		}
		if err != nil {
			r.end()
			return nil, unanswered(ctx, err)
		}
		service.UntilReplied(ctx, r.end)
		return &answer, nil
	}
}

// showQueue has the keyspace show the queue that a range is in; the zero value is none. It waits until
// clients may get locks again after a restore.
func (s *Server) showQueue(ctx context.Context, in keyspace.Interval) error {
	if in.Key == "" {
		in.Key = "/"
	} else {
		in.End = in.Key + "\x00" // as little as possible is counted
	}
	ask := keyspace.Op{Kind: keyspace.Get, Interval: in, Range: keyspace.Range{CountOnly: true}}
	a, err := s.propose(ctx, "", &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{ask}}}, 0)
	if err == nil && a.Code != keyspace.OK {
		return refusal(a.Code, a.Name)
	}
	return err
}
