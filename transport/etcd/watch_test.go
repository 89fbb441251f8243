package etcd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// put returns the revision.
func put(t testing.TB, c *clientv3.Client, key, value string) int64 {
	t.Helper()
	r, err := c.Put(contextOf(t), key, value)
	require.NoError(t, err)
	return r.Header.Revision
}

// changes reads and formats n changes from a watch.
func changes(t testing.TB, from clientv3.WatchChan, n int) string {
	t.Helper()
	var all []string
	for len(all) < n {
		r, open := <-from
		if !open || r.Err() != nil {
			t.Fatalf("after %v: %v", all, r.Err())
		}
		for _, e := range r.Events {
			text := string(e.Kv.Key)
			if e.Type == clientv3.EventTypePut {
				text += "=" + string(e.Kv.Value)
			}
			if e.PrevKv != nil {
				text += " was " + string(e.PrevKv.Value)
			}
			all = append(all, text)
		}
	}
	return strings.Join(all, ", ")
}

// Each watch option produces the right events.
func TestWatchChanges(t *testing.T) {
	t.Parallel()
	c := dial(t, startNodes(t, 1)[0])
	ctx := contextOf(t)
	for i, w := range []struct {
		what, key, want string
		from            int64 // relative to the first change; 0 means now
		options         []clientv3.OpOption
	}{
		{"now", "a", "a=2, a, a=3", 0, nil},
		{"the past, with its first revision", "a", "a=1, a=2, a, a=3", 1, nil},
		{"after a revision", "a", "a=2, a, a=3", 2, nil},
		{"the previous value", "a", "a=2 was 1, a was 2, a=3", 0, []clientv3.OpOption{clientv3.WithPrevKV()}},
		{"no puts", "a", "a", 1, []clientv3.OpOption{clientv3.WithFilterPut()}},
		{"no deletes", "a", "a=2, a=3", 0, []clientv3.OpOption{clientv3.WithFilterDelete()}},
		{"a prefix", "a", "a=1, a=2, ab=2, a, ab, a=3", 1, []clientv3.OpOption{clientv3.WithPrefix()}},
		{"from a key on", "ab", "ab=2, b=2, ab", 0, []clientv3.OpOption{clientv3.WithFromKey()}},
		{"progress", "a", "a=2, a, a=3", 0, []clientv3.OpOption{clientv3.WithProgressNotify(), clientv3.WithFragment()}},
	} {
		t.Run(w.what, func(t *testing.T) {
			folder := fmt.Sprintf("%d/", i)
			first := put(t, c, folder+"a", "1")
			if w.from > 0 {
				w.options = append(w.options, clientv3.WithRev(first+w.from-1))
			}
			watching, stop := context.WithCancel(ctx)
			defer stop()
			seen := c.Watch(watching, folder+w.key, append(w.options, clientv3.WithCreatedNotify())...)
			if r := <-seen; !r.Created {
				t.Fatalf("got %+v; want the watch's creation", r)
			}
			put(t, c, folder+"a", "2")
			put(t, c, folder+"ab", "2")
			put(t, c, folder+"b", "2")
			if _, err := c.Delete(ctx, folder+"a", clientv3.WithRange(folder+"b")); err != nil {
				t.Fatal(err)
			}
			put(t, c, folder+"a", "3")
			got := changes(t, seen, strings.Count(w.want, ",")+1)
			got = strings.ReplaceAll(got, folder, "")
			if got != w.want {
				t.Errorf("%s, not %s", got, w.want)
			}
		})
	}
	seen := c.Watch(ctx, "", clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-seen
	put(t, c, "x", "1")
	if got := changes(t, seen, 1); got != "x=1" {
		t.Errorf("all keys: %s", got)
	}
}

// A watch that starts during concurrent writes sees every change exactly once.
func TestWatchFromHistoryToLive(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c := dial(t, node)
	first := put(t, c, "k", "0")
	const writes, watches = 300, 20
	done := make(chan struct{})
	go func() {
		defer close(done)
		for i := 1; i < writes; i++ {
			put(t, c, "k", fmt.Sprint(i))
		}
	}()
	want := make([]string, writes)
	for i := range want {
		want[i] = fmt.Sprintf("k=%d", i)
	}
	for range watches {
		watching, stop := context.WithCancel(contextOf(t))
		if got := changes(t, c.Watch(watching, "k", clientv3.WithRev(first)), writes); got != strings.Join(want, ", ") {
			t.Errorf("got %v; want %v", got, want)
		}
		stop()
	}
	<-done
}

// stream opens a raw watch stream.
func stream(t testing.TB, n *testNode) pb.Watch_WatchClient {
	t.Helper()
	ctx, cancel := context.WithCancel(contextOf(t))
	t.Cleanup(cancel)
	s, err := pb.NewWatchClient(dial(t, n).ActiveConnection()).Watch(ctx)
	require.NoError(t, err)
	return s
}

func create(r *pb.WatchCreateRequest) *pb.WatchRequest {
	return &pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: r}}
}

// A stream responds to unusual requests as etcd does.
func TestWatchStream(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	s := stream(t, node)
	ask := func(r *pb.WatchRequest) string {
		t.Helper()
		require.NoError(t, s.Send(r))
		a, err := s.Recv()
		require.NoError(t, err)
		if a.Header.Revision == 0 || a.Header.ClusterId == 0 || a.Header.MemberId == 0 || a.Header.RaftTerm == 0 {
			t.Errorf("header %v", a.Header)
		}
		return fmt.Sprintf("%d created=%t canceled=%t %s", a.WatchId, a.Created, a.Canceled, a.CancelReason)
	}
	cancel := func(id int64) *pb.WatchRequest {
		return &pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: id}}}
	}
	for _, c := range []struct {
		request *pb.WatchRequest
		want    string
	}{
		{create(&pb.WatchCreateRequest{Key: []byte("a")}), "0 created=true canceled=false "},
		{create(&pb.WatchCreateRequest{Key: []byte("a"), WatchId: 1}), "1 created=true canceled=false "},
		{create(&pb.WatchCreateRequest{Key: []byte("a")}), "2 created=true canceled=false "},
		{create(&pb.WatchCreateRequest{Key: []byte("a"), WatchId: 1}),
			"-1 created=true canceled=true mvcc: duplicate watch ID provided on the WatchStream"},
		{create(&pb.WatchCreateRequest{Key: []byte("b"), RangeEnd: []byte("a")}),
			"-1 created=true canceled=true mvcc: watcher range is empty"},
		{create(&pb.WatchCreateRequest{Key: []byte("a"), StartRevision: -1}),
			"-1 created=true canceled=true etcdserver: mvcc: required revision has been compacted"},
		{create(&pb.WatchCreateRequest{}), "3 created=true canceled=false "},
		{create(&pb.WatchCreateRequest{Key: make([]byte, keyspace.KeySizeMax+1)}),
			"-1 created=true canceled=true lockd: keys are limited to 1024 bytes"},
		{create(&pb.WatchCreateRequest{
			Key: []byte("a"), RangeEnd: bytes.Repeat([]byte("b"), keyspace.KeySizeMax+1),
		}), "-1 created=true canceled=true lockd: keys are limited to 1024 bytes"},
		{cancel(1), "1 created=false canceled=true "},
		{&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}},
			"-1 created=false canceled=false "},
	} {
		if got := ask(c.request); got != c.want {
			t.Errorf("%v: %s, not %s", c.request, got, c.want)
		}
	}
	if err := s.Send(cancel(99)); err != nil { // gets no response
		t.Fatal(err)
	}
	if err := s.CloseSend(); err != nil { // the watches continue
		t.Fatal(err)
	}
	put(t, dial(t, node), "a", "1")
	if r, err := s.Recv(); err != nil || len(r.Events) != 1 {
		t.Errorf("got %v, %v; want one event", r, err)
	}
}

// overflowHistory writes other keys until the history has lost all earlier changes.
func overflowHistory(t *testing.T, s *server) {
	t.Helper()
	var puts []*pb.RequestOp
	for i := range 4 {
		put := &pb.PutRequest{Key: fmt.Append(nil, "other", i), Value: bytes.Repeat([]byte("v"), keyspace.ValueSizeMax)}
		puts = append(puts, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}})
	}
	for range keyspace.EventBytesMax/keyspace.ValueSizeMax/len(puts) + 1 {
		require.NoError(t, errOf(s.Txn(t.Context(), &pb.TxnRequest{Success: puts})))
	}
}

// A client that has fallen behind the history can still wait for a key's deletion. It is notified
// if it might have missed anything else.
func TestWatchAfterCompaction(t *testing.T) {
	t.Parallel()
	node := startNodes(t, 1)[0]
	c, ctx := dial(t, node), contextOf(t)
	put(t, c, "kept", "1")
	put(t, c, "gone", "1")
	first := put(t, c, "changed", "1") + 1
	_, err := c.Delete(ctx, "gone")
	require.NoError(t, err)
	put(t, c, "changed", "2")
	overflowHistory(t, node.server)
	from := clientv3.WithRev(first)
	gone := c.Watch(ctx, "gone", from)
	if got := changes(t, gone, 1); got != "gone" {
		t.Errorf("%s, not that it was deleted", got)
	}
	kept := c.Watch(ctx, "kept", from, clientv3.WithCreatedNotify())
	<-kept
	_, err = c.Delete(ctx, "kept")
	require.NoError(t, err)
	if got := changes(t, kept, 1); got != "kept" {
		t.Errorf("%s, not that it was deleted", got)
	}
	for _, missed := range []clientv3.WatchChan{
		gone, c.Watch(ctx, "gone", from, clientv3.WithFilterDelete()), c.Watch(ctx, "changed", from),
		c.Watch(ctx, "g", from, clientv3.WithPrefix()),
	} {
		r := <-missed
		if !errors.Is(r.Err(), rpctypes.ErrCompacted) || r.CompactRevision <= first {
			t.Fatalf("got %+v; want ErrCompacted, with a later revision", r)
		}
		if r := <-c.Watch(ctx, "other0", clientv3.WithRev(r.CompactRevision)); r.Err() != nil || len(r.Events) == 0 {
			t.Errorf("from the first revision that is kept: %+v", r)
		}
	}
}

// A watch without a revision starts after everything acknowledged, even on a lagging node.
func TestWatchFromNowOn(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 3)
	clients := []*clientv3.Client{dial(t, nodes[0]), dial(t, nodes[1]), dial(t, nodes[2])}
	for _, n := range nodes {
		n.server.startTimeout = time.Minute // on a busy host, a read can exceed the usual timeout
	}
	for i := range 30 {
		key := fmt.Sprint("k", i)
		put(t, clients[i%3], key, "before")
		watching, stop := context.WithCancel(contextOf(t))
		seen := clients[(i/3)%3].Watch(watching, key, clientv3.WithCreatedNotify())
		<-seen
		put(t, clients[i%3], key, "after")
		if got := changes(t, seen, 1); got != key+"=after" {
			t.Errorf("got %v; want %v", got, key+"=after")
		}
		stop()
	}
}

// A progress notification arrives only after the changes that it covers.
func TestWatchProgress(t *testing.T) {
	t.Parallel()
	node := startConsecutive(t)
	c, s := dial(t, node), stream(t, node)
	first := put(t, c, "k", "1")
	last := put(t, c, "other", "1")
	for _, r := range []*pb.WatchRequest{
		create(&pb.WatchCreateRequest{Key: []byte("k"), StartRevision: first}),
		{RequestUnion: &pb.WatchRequest_ProgressRequest{ProgressRequest: &pb.WatchProgressRequest{}}},
	} {
		require.NoError(t, s.Send(r))
	}
	for _, want := range []struct {
		events int
		id, at int64
	}{{0, 0, last}, {1, 0, first}, {0, -1, last}} {
		if r, err := s.Recv(); err != nil || len(r.Events) != want.events || r.WatchId != want.id ||
			r.Header.Revision != want.at {
			t.Errorf("%v, %v, not %+v", r, err, want)
		}
	}
}

// Periodic notifications repeat, only for the watches that want them, until those are canceled.
func TestPeriodicProgress(t *testing.T) {
	withFakeNode(t, func(t *testing.T, _ *fakeNode, s *server) {
		w := openWatch(t.Context(), s)
		assert.EqualValues(t, noWatch,
			w.ask(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{}}).GetWatchId())
		w.ask(create(&pb.WatchCreateRequest{Key: []byte("k")}))
		w.ask(create(&pb.WatchCreateRequest{Key: []byte("k"), WatchId: 7, ProgressNotify: true}))
		for range 3 {
			began := time.Now()
			wantMessage(t, nextOrZero(w.responses), &pb.WatchResponse{Header: s.header(1), WatchId: 7})
			assert.Equal(t, progressInterval, time.Since(began))
		}
		w.ask(&pb.WatchRequest{
			RequestUnion: &pb.WatchRequest_CancelRequest{CancelRequest: &pb.WatchCancelRequest{WatchId: 7}},
		})
		assert.Nil(t, nextOrZero(w.responses))
		assert.Equal(t, 1, s.Watches())
		assert.Equal(t, 1, s.service.Usage.Total(usage.Watches))
	})
}

// A client resumes a watch after its last notification. One from a node that is behind the watch's
// start would make it replay older changes as new ones.
func TestProgressNeverPrecedesAWatch(t *testing.T) {
	withFakeNode(t, func(t *testing.T, n *fakeNode, s *server) {
		w := openWatch(t.Context(), s)
		progress := &pb.WatchRequest{RequestUnion: &pb.WatchRequest_ProgressRequest{}}
		w.ask(create(&pb.WatchCreateRequest{Key: []byte("k"), StartRevision: 3, ProgressNotify: true}))
		assert.Nil(t, w.ask(progress))
		assert.Nil(t, nextOrZero(w.responses))
		synctest.Wait() // the last periodic notification has read the keys
		n.keys.put("other")
		assert.EqualValues(t, 2, w.ask(progress).GetHeader().GetRevision())
	})
}

func TestWatchNeedsItsRightsThroughout(t *testing.T) {
	withFakeNode(t, func(t *testing.T, n *fakeNode, s *server) {
		authorizer, change := authorizerOf(t, "{prefix: a, rights: [read]}", "")
		s.service.Authorizer = authorizer
		w := openWatch(authorizer.Caller("etcd", nil, nil).With("me").Context(t.Context()), s)
		reason := rpctypes.ErrPermissionDenied.Error()
		tooWide := w.ask(create(&pb.WatchCreateRequest{Key: []byte("a"), RangeEnd: []byte("z")}))
		assert.Equal(t, reason, tooWide.GetCancelReason())
		w.ask(create(&pb.WatchCreateRequest{Key: []byte("a"), WatchId: 7}))
		change("", "")
		time.Sleep(time.Minute)
		synctest.Wait()
		n.keys.put("a")
		s.feed.advance()
		wantMessage(t, nextOrZero(w.responses),
			&pb.WatchResponse{Header: s.header(2), WatchId: 7, Canceled: true, CancelReason: reason})
		assert.Zero(t, s.Watches())
	})
}
