package etcd

import (
	"context"
	"runtime"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// Reads bypass the log, where they would delay all clients. A node serves them from a keyspace
// snapshot that includes everything acknowledged earlier. A large read runs in time slices, which
// it shares with other large reads.

// largeReads is a semaphore that limits concurrent large reads.
type largeReads chan struct{}

// newLargeReads leaves at least half of the CPUs for other work, unless there is only one.
func newLargeReads() largeReads { return make(largeReads, max(1, runtime.GOMAXPROCS(0)/2)) }

// A largeRead is a read that might need a slot. It starts without one.
type largeRead struct {
	slots largeReads
	runs  bool
}

// largeResponse is the size in bytes above which a response holds a slot until it is encoded,
// because the node has several copies of it meanwhile.
const largeResponse = 256 << 10

// pause yields the slot to the longest-waiting read and waits for the next free one.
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

// end releases the slot, if the read holds one.
func (r *largeRead) end() {
	if r.runs {
		<-r.slots
		r.runs = false
	}
}

// read runs a read-only transaction, and returns gRPC errors. Holders and waiters from other
// protocols get placeholder keys when their queue is first read. Only that first read needs a log
// entry.
func (s *server) read(ctx context.Context, t *keyspace.Txn, stale bool) (*keyspace.Response, error) {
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
		service.UntilReplied(ctx, func() {}) // release the slot of this request's earlier read
		r := largeRead{slots: s.largeReads}
		response, err := view.Read(t, func() error { return r.pause(limited) })
		if err == nil && !r.runs && response.Size() > largeResponse {
			err = r.pause(limited)
		}
		if err != nil {
			r.end()
			return nil, timeoutError(ctx, err)
		}
		service.UntilReplied(ctx, r.end)
		return &response, nil
	}
}

// showQueue makes the keyspace create the placeholder keys for the queue that contains in, if in is
// not zero. After a restore, it also waits until locks can be granted again.
func (s *server) showQueue(ctx context.Context, in keyspace.Interval) error {
	if in.Key == "" {
		in.Key = "/"
	} else {
		in.End = in.Key + "\x00" // count as few keys as possible
	}
	ask := keyspace.Op{Kind: keyspace.Get, Interval: in, Range: keyspace.Range{CountOnly: true}}
	a, err := s.propose(ctx, "", &keyspace.Request{Kind: keyspace.Transact, Txn: keyspace.Txn{Then: []keyspace.Op{ask}}},
		0)
	if err == nil && a.Code != keyspace.OK {
		return refusal(a.Code, a.Name)
	}
	return err
}
