//go:build external

package etcdclients

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func watchTrials() []trial {
	return []trial{
		{"watch: from now on", watchNow, inOrder},
		{"watch: from a past revision, which is sent, too", watchPast, inOrder},
		{"watch: from the revision of a delete", watchDelete, inOrder},
		{"watch: from a compacted revision", watchCompacted, inOrder},
		{"watch: from the revision compacted at", watchCompactedAt, inOrder},
		{"watch: from a future revision", watchFuture, inOrder},
		{"watch: from revision -1", watchNegative, inOrder},
		{"watch: a range whose end is before its start", watchBackwards, inOrder},
		{"watch: an ID twice over one stream", watchSameID, inOrder},
		{"watch: empty key", watchEmptyKey, inOrder},
		{"watch: cancel it, and one that is not there", watchCancel, inOrder},
		{"watch: ask for progress", watchProgress, inOrder},
		{"watch: without puts, and without deletes", watchFilters, inOrder},
		{"watch: with the previous value, and without", watchPrevious, inOrder},
		{"watch: two over one stream", watchTwo, inOrder},
		{"watch: a transaction's changes come in one message", watchTxn, inOrder},
	}
}

// A watching is a watch stream.
type watching struct {
	p      *probe
	stream pb.Watch_WatchClient
}

// watching opens a stream without sending anything.
func (p *probe) watching() *watching {
	p.t.Helper()
	stream, err := p.Watch(p.ctx)
	p.check(err)
	return &watching{p, stream}
}

// watch begins one watch, and waits until it is created.
func (p *probe) watch(r *pb.WatchCreateRequest) *watching {
	p.t.Helper()
	w := p.watching()
	w.create(r)
	if m := w.next(); !m.Created || m.Canceled {
		p.t.Fatalf("the watch was not created: %v", m)
	}
	return w
}

func (w *watching) create(r *pb.WatchCreateRequest) {
	w.p.t.Helper()
	w.p.check(w.stream.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}))
}

func (w *watching) cancel(id int64) {
	w.p.t.Helper()
	w.p.check(w.stream.Send(
		&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}))
}

// next returns the next message.
func (w *watching) next() *pb.WatchResponse {
	w.p.t.Helper()
	m, err := w.stream.Recv()
	w.p.check(err)
	return m
}

// events records n events, regardless of how they are batched.
func (w *watching) events(n int) {
	w.p.t.Helper()
	for n > 0 {
		for _, e := range w.next().Events {
			w.p.say(renderEvent(e), "at", revision(e.Kv.ModRevision))
			n--
		}
	}
}

func watchNow(p *probe) {
	p.put("a")
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a")})
	p.put("a")
	p.put("b")
	p.remove("a")
	w.events(2)
}

func watchPast(p *probe) {
	from := p.put("a")
	p.put("a")
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), StartRevision: from})
	p.put("a")
	w.events(3)
}

func watchDelete(p *probe) {
	p.put("a")
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), StartRevision: p.remove("a")})
	w.events(1)
}

func watchCompacted(p *probe) {
	from := p.put("a")
	p.put("a")
	if !p.compact(p.put("a")) {
		return
	}
	w := p.watching()
	w.create(&pb.WatchCreateRequest{Key: p.k("a"), StartRevision: from})
	p.say(w.next())
	p.say(w.next())
}

func watchCompactedAt(p *probe) {
	p.put("a")
	at := p.put("a")
	if !p.compact(at) {
		return
	}
	p.watch(&pb.WatchCreateRequest{Key: p.k("a"), StartRevision: at}).events(1)
}

// The second watch's event proves that the first is silent.
func watchFuture(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k(""), RangeEnd: p.afterAll(), StartRevision: p.put("a") + 1000})
	w.create(&pb.WatchCreateRequest{Key: p.k("b")})
	w.next()
	p.put("a", "b")
	w.events(1)
}

func watchNegative(p *probe) {
	if !p.compact(p.put("a")) {
		return
	}
	w := p.watching()
	w.create(&pb.WatchCreateRequest{Key: p.k("a"), StartRevision: -1})
	for {
		m := w.next()
		p.say(m)
		if m.Canceled {
			return
		}
	}
}

func watchBackwards(p *probe) {
	w := p.watching()
	w.create(&pb.WatchCreateRequest{Key: p.k("b"), RangeEnd: p.k("a")})
	p.say(w.next())
}

func watchSameID(p *probe) {
	w := p.watching()
	for range 2 {
		w.create(&pb.WatchCreateRequest{Key: p.k("a"), WatchId: 7})
		p.say(w.next())
	}
}

func watchEmptyKey(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{})
	_, err := p.Put(p.ctx, &pb.PutRequest{Key: []byte{0}})
	p.say("put", err)
	if err != nil {
		return
	}
	m := w.next()
	p.say(len(m.Events), "event of", []byte(m.Events[0].Kv.Key))
	_, err = p.DeleteRange(p.ctx, &pb.DeleteRangeRequest{Key: []byte{0}})
	p.check(err)
}

func watchCancel(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), WatchId: 7})
	w.cancel(8)
	w.cancel(7)
	m := w.next()
	p.say(m, "of", m.WatchId)
}

func watchProgress(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), ProgressNotify: true})
	p.check(w.stream.Send(
		&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}}))
	m := w.next()
	p.say(m, "with", len(m.Events), "events at", revision(m.Header.Revision))
}

func watchFilters(p *probe) {
	for _, without := range []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT,
		pb.WatchCreateRequest_NODELETE} {
		w := p.watch(&pb.WatchCreateRequest{
			Key: p.k("a"), Filters: []pb.WatchCreateRequest_FilterType{without}, ProgressNotify: true,
		})
		for range 2 {
			p.put("a")
			p.remove("a")
		}
		w.events(2)
	}
}

func watchPrevious(p *probe) {
	p.put("a")
	for _, previous := range []bool{true, false} {
		w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), PrevKv: previous})
		p.put("a")
		p.say("previous value:", string(w.next().Events[0].GetPrevKv().GetValue()))
	}
}

func watchTwo(p *probe) {
	w := p.watch(&pb.WatchCreateRequest{Key: p.k("a"), WatchId: 7})
	w.create(&pb.WatchCreateRequest{Key: p.k("b"), WatchId: 8})
	w.next()
	for _, key := range []string{"b", "a"} {
		p.put(key)
		m := w.next()
		p.say(m, "of", m.WatchId)
	}
}

func watchTxn(p *probe) {
	p.put("b")
	w := p.watch(&pb.WatchCreateRequest{Key: p.k(""), RangeEnd: p.afterAll()})
	_, err := p.Txn(p.ctx, &pb.TxnRequest{Success: ops(opPut(p.k("a"), 0), opDelete(p.k("b")))})
	p.check(err)
	p.say(w.next())
}
