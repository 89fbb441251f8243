package etcd

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain/calls"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// noWatch is the watch ID in messages that concern no watch, or one that failed to start.
const noWatch = -1

// A watchStream multiplexes watches. One goroutine does all its work, which keeps messages in order
// and stops reading from a client that does not read.
type watchStream struct {
	*server
	pb.Watch_WatchServer
	who     *access.Caller
	account *usage.Account // charged for the watches
	reader  *reader
	watches map[int64]*clientWatch
	nextID  int64
	// leaderless is the origin under which a watch timed out waiting for a leader. Until it
	// changes, later watches do not wait.
	leaderless  *origin
	gapsChanged <-chan struct{}
	progress
}

// A clientWatch is a watch with the client's options.
type clientWatch struct {
	watch
	noPut, noDelete, withPrevious, withProgress bool

	start keyspace.Revision
}

// Watch implements pb.WatchServer.
func (s *server) Watch(stream pb.Watch_WatchServer) error {
	leader, err := s.monitorLeader(stream.Context())
	if err != nil {
		return err
	}
	who := s.service.Authorizer.CallerOf(stream.Context())
	w := &watchStream{
		server: s, Watch_WatchServer: stream, who: who, account: s.service.Usage.Of(who.IdentityOrAddress()),
		reader: newReader(), watches: make(map[int64]*clientWatch),
	}
	defer w.close()
	_, w.gapsChanged = s.node.KeyspaceGaps()
	requests := make(chan *pb.WatchRequest)
	go func() {
		defer s.service.Panics.Contain(protocol, func() { calls.End(stream.Context()) })
		w.receive(requests)
	}()
	for err == nil {
		select {
		case r := <-requests:
			err = w.handle(r)
		case <-w.reader.wake:
			err = w.deliver()
		case <-w.gapsChanged:
			err = w.checkGaps()
		case <-w.due:
			w.startProgress()
		case <-leader.changes:
			leader.update()
		case <-leader.late:
			err = rpctypes.ErrGRPCNoLeader
		case <-stream.Context().Done():
			err = errorOf(context.Cause(stream.Context()))
		}
		if err == nil && w.waiting && len(w.reader.wake) == 0 {
			err = w.endProgress()
		}
	}
	return err
}

// receive forwards requests until the client half-closes, which leaves the stream open, or the
// stream ends.
func (w *watchStream) receive(to chan<- *pb.WatchRequest) {
	for {
		r, err := w.Recv()
		if err != nil {
			return
		}
		select {
		case to <- r:
		case <-w.Context().Done():
			return
		}
	}
}

func (w *watchStream) close() {
	for _, c := range w.watches {
		w.end(c)
	}
}

func (w *watchStream) handle(r *pb.WatchRequest) error {
	switch r := r.RequestUnion.(type) {
	case *pb.WatchRequest_CreateRequest:
		return w.create(r.CreateRequest)
	case *pb.WatchRequest_CancelRequest:
		c := w.watches[r.CancelRequest.WatchId]
		if c == nil {
			return nil // etcd does not respond either
		}
		w.end(c)
		return w.Send(&pb.WatchResponse{
			Header: w.header(w.node.KeyspaceRevision()), WatchId: r.CancelRequest.WatchId, Canceled: true,
		})
	case *pb.WatchRequest_ProgressRequest:
		w.asked = true
		w.startProgress()
		return nil
	default:
		return nil
	}
}

func (w *watchStream) end(c *clientWatch) {
	w.feed.remove(&c.watch)
	delete(w.watches, c.id)
	w.account.Free(usage.Watches, 1)
}

// deliver sends the next changes for one watch.
func (w *watchStream) deliver() error {
	ready := w.feed.take(w.reader)
	if ready == nil {
		return nil
	}
	c := w.watches[ready.id]
	if why := w.allowed(c); why != nil { // the policy has changed
		w.end(c)
		return w.Send(&pb.WatchResponse{
			Header: w.header(w.node.KeyspaceRevision()), WatchId: c.id, Canceled: true, CancelReason: rpctypes.ErrorDesc(why),
		})
	}
	r, err := w.next(c, ready)
	if lost, err := w.cancelIfLost(c); lost {
		return err
	}
	if errors.Is(err, keyspace.ErrCompacted) {
		return w.compacted(c)
	}
	if err != nil {
		return errorOf(err)
	}
	if len(r.Events) == 0 {
		return nil
	}
	return w.Send(r)
}

// next returns a possibly empty message with the next changes. An identity's streams take turns,
// since one change can wake all of them.
func (w *watchStream) next(c *clientWatch, ready *watch) (*pb.WatchResponse, error) {
	w.account.Delivering.Enter()
	defer w.account.Delivering.Leave()
	events, err := w.feed.read(ready, messageSize)
	if err != nil || len(events) == 0 {
		return &pb.WatchResponse{}, err
	}
	r := &pb.WatchResponse{Header: w.header(events[len(events)-1].Revision), WatchId: c.id}
	for _, e := range events {
		if e.Pair != nil && !c.noPut || e.Pair == nil && !c.noDelete {
			r.Events = append(r.Events, eventOf(e, c.withPrevious))
		}
	}
	return r, nil
}

// compacted handles a watch that has fallen behind the history. A single-key watch, as used by a
// lock waiter, continues if its key is unchanged. Any other watch is canceled, because it might
// have lost changes. If its only key is missing, it first gets a deletion: a waiter needs no more,
// and would leave the queue on an error.
func (w *watchStream) compacted(c *clientWatch) error {
	view, err := w.view(w.Context(), true)
	if err != nil {
		return err
	}
	if lost, err := w.cancelIfLost(c); lost { // the view might be the first with its gap
		return err
	}
	found, _ := view.Get(c.Interval, &keyspace.Range{KeysOnly: true})
	if c.End == "" && len(found.Pairs) > 0 && found.Pairs[0].Modified < c.next {
		w.feed.remove(&c.watch)
		w.feed.add(&c.watch, view.Revision+1)
		return nil
	}
	w.end(c)
	if c.End == "" && len(found.Pairs) == 0 && !c.noDelete {
		gone := &keyspace.Event{Revision: view.First() - 1, Before: &keyspace.Pair{Key: c.Key}}
		err := w.Send(&pb.WatchResponse{
			Header: w.header(gone.Revision), WatchId: c.id, Events: []*mvccpb.Event{eventOf(gone, false)},
		})
		if err != nil {
			return err
		}
	}
	return w.Send(&pb.WatchResponse{
		Header: w.header(view.Revision), WatchId: c.id, Canceled: true, CompactRevision: int64(view.First()),
	})
}

func eventOf(e *keyspace.Event, withPrevious bool) *mvccpb.Event {
	to := &mvccpb.Event{}
	if e.Pair != nil {
		to.Kv = pairOf(e.Pair)
	} else {
		to.Type, to.Kv = mvccpb.Event_DELETE, &mvccpb.KeyValue{Key: []byte(e.Before.Key), ModRevision: int64(e.Revision)}
	}
	if withPrevious && e.Before != nil {
		to.PrevKv = pairOf(e.Before)
	}
	return to
}

// create starts a watch.
func (w *watchStream) create(r *pb.WatchCreateRequest) error {
	c := &clientWatch{
		watch: watch{Interval: watched(r), reader: w.reader}, withPrevious: r.PrevKv, withProgress: r.ProgressNotify,
	}
	for _, filter := range r.Filters {
		c.noPut = c.noPut || filter == pb.WatchCreateRequest_NOPUT
		c.noDelete = c.noDelete || filter == pb.WatchCreateRequest_NODELETE
	}
	why := w.validate(r, c)
	if why == nil {
		why = w.allowed(c)
	}
	if why == nil {
		why = w.account.Take(usage.Watches, 1, usage.Urgent)
	}
	if why != nil {
		return w.Send(&pb.WatchResponse{
			Header: w.header(w.node.KeyspaceRevision()), WatchId: noWatch, Created: true, Canceled: true,
			CancelReason: rpctypes.ErrorDesc(why),
		})
	}
	id := r.WatchId
	if id == 0 {
		for w.watches[w.nextID] != nil {
			w.nextID++
		}
		id = w.nextID
		w.nextID++
	}
	c.id = id
	w.watches[id] = c
	from, now := keyspace.Revision(r.StartRevision), w.node.KeyspaceRevision()
	if from == 0 {
		now = w.currentRevision(c.Key)
		from = now + 1
	}
	c.start = from
	w.feed.add(&c.watch, from)
	if c.withProgress && w.due == nil {
		w.due = time.After(progressInterval)
	}
	if err := w.Send(&pb.WatchResponse{Header: w.header(now), WatchId: id, Created: true}); err != nil {
		return err
	}
	_, err := w.cancelIfLost(c)
	return err
}

// allowed returns an error if the client lacks the right to read a watch's keys.
func (w *watchStream) allowed(c *clientWatch) error {
	return denied(checkRange(w.who, actionWatch, []byte(c.Key), []byte(c.End)))
}

// watched returns a request's key interval.
func watched(r *pb.WatchCreateRequest) keyspace.Interval {
	i := keyspace.Interval{Key: string(r.Key), End: string(r.RangeEnd)}
	if i.Key == "" {
		i.Key = "\x00"
	}
	return i
}

var (
	errEmptyRange  = errors.New("mvcc: watcher range is empty")
	errDuplicateID = errors.New("mvcc: duplicate watch ID provided on the WatchStream")
)

// validate returns the reason why a watch cannot start, or nil.
func (w *watchStream) validate(r *pb.WatchCreateRequest, c *clientWatch) error {
	switch {
	case r.StartRevision < 0:
		return rpctypes.ErrCompacted
	case c.End != "" && c.End != keyspace.ToTheEnd && c.End <= c.Key:
		return errEmptyRange
	case r.WatchId != 0 && w.watches[r.WatchId] != nil:
		return errDuplicateID
	case len(c.Key) > keyspace.KeySizeMax, len(c.End) > keyspace.KeySizeMax:
		return errLongKey
	default:
		return nil
	}
}

// currentRevision returns the latest revision by a linearizable read of key. The local state might
// lag, and the client would then be sent changes that it made before the watch. The read also
// creates placeholder keys for holders and waiters from other protocols; a client that names a
// start revision has already done such a read. Without a leader, the result is the local revision.
//
// An identity's watches start one at a time, because each wakes several goroutines. A watch yields
// its turn while it waits for a leader, or thousands would time out in sequence.
func (w *watchStream) currentRevision(key string) keyspace.Revision {
	w.account.Opening.Enter()
	defer w.account.Opening.Leave()
	for o := w.currentOrigin(); !o.hasLeader && o.changes != nil; o = w.currentOrigin() {
		w.account.Opening.Leave()
		led := o != w.leaderless && w.awaitChange(o)
		w.account.Opening.Enter()
		if !led {
			w.leaderless = o
			return w.node.KeyspaceRevision()
		}
	}
	ctx, cancel := context.WithTimeout(w.Context(), w.startTimeout)
	defer cancel()
	a, err := w.one(ctx, keyspace.Op{
		Kind: keyspace.Get, Interval: keyspace.Interval{Key: key}, Range: keyspace.Range{Limit: 1, KeysOnly: true},
	})
	if err != nil {
		return w.node.KeyspaceRevision()
	}
	return a.Revision
}

// awaitChange reports whether the leader changes from o's before a new watch times out.
func (w *watchStream) awaitChange(o *origin) bool {
	ctx, cancel := context.WithTimeout(w.Context(), w.startTimeout)
	defer cancel()
	select {
	case <-o.changes:
		return true
	case <-ctx.Done():
		return false
	}
}

// A progress is a pending notification that the client has received all changes up to a revision.
// It is sent once all changes that existed at its start have been sent.
type progress struct {
	due     <-chan time.Time // nil if no watch wants periodic notifications
	waiting bool             // a notification is pending
	asked   bool             // the client requested one for all watches
	at      keyspace.Revision
}

func (w *watchStream) startProgress() {
	w.at, w.waiting = w.feed.advance(), true
}

func (w *watchStream) endProgress() error {
	h := w.header(w.at)
	w.waiting = false
	// A client resumes after a notification's revision, which must not take it back.
	isAhead := func(c *clientWatch) bool { return c.start > w.at+1 }
	asked := w.asked
	w.asked = false
	if asked && !slices.ContainsFunc(slices.Collect(maps.Values(w.watches)), isAhead) {
		if err := w.Send(&pb.WatchResponse{Header: h, WatchId: noWatch}); err != nil {
			return err
		}
	}
	w.due = nil
	for id, c := range w.watches {
		if !c.withProgress {
			continue
		}
		w.due = time.After(progressInterval)
		if isAhead(c) {
			continue
		}
		if err := w.Send(&pb.WatchResponse{Header: h, WatchId: id}); err != nil {
			return err
		}
	}
	return nil
}
