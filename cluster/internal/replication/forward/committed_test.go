package forward

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport"
)

// A read asks the leader for an index. The response to an earlier, abandoned read does not complete
// a later one.
func TestReadIndex(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newTestLeader(10 * time.Second)
		ask := func() (c Committed, known bool) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			return f.ReadIndex(ctx)
		}
		if _, known := ask(); known {
			t.Error("an answer without a leader")
		}
		defer f.start()()
		_, end := f.last()
		leader := transport.NewFrameWriter(end.conn)
		if _, known := ask(); known {
			t.Error("unexpected response")
		}
		type answer struct {
			Committed
			known bool
		}
		answers := make(chan answer, 1)
		for i, want := range []answer{{Committed{8, 3, 50}, true}, {Committed{}, false}} {
			go func() { c, known := ask(); answers <- answer{c, known} }()
			synctest.Wait()
			_ = leader.Write(frameCommitted, appendCommitted(nil, Committed{7, 3, 40}, 1))
			_ = leader.Write(frameCommitted, appendCommitted(nil, Committed{7, 3, 0}, 0)) // a notice
			synctest.Wait()
			if len(answers) > 0 {
				t.Fatalf("got %+v; want no response", <-answers)
			}
			_ = leader.Write(frameCommitted, appendCommitted(nil, want.Committed, uint64(i+2)))
			if got := <-answers; got != want {
				t.Errorf("%+v, want %+v", got, want)
			}
		}
		var known []api.Index
		for _, c := range f.known {
			known = append(known, c.Index)
		}
		if !slices.Equal(known, []api.Index{7, 7, 8, 7, 7}) {
			t.Errorf("raft was told of %v", known)
		}
	})
}

// The leader serves other nodes' read index requests, and announces awaited commits.
func TestServerAnnouncesCommits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, send, receive, end := serving(t, func(*Stream, []fsm.Encoded) bool { return true })
		_ = send.Write(frameRead, []byte{5})
		want := func(what Committed, read uint64) {
			kind, body, err := receive.Read()
			if err != nil || kind != frameCommitted {
				t.Fatalf("got %v, %v; want %v", kind, err, frameCommitted)
			}
			if c, number, err := decodeCommitted(body); err != nil || c != what || number != read {
				t.Errorf("%+v for read %d, %v", c, number, err)
			}
		}
		want(Committed{9, 3, 7}, 5)
		f.Announce(Committed{Index: 11, Term: 4})
		want(Committed{Index: 11, Term: 4}, 0)
		time.Sleep(2 * f.HeartbeatTimeout)
		f.Announce(Committed{Index: 12, Term: 4}) // a node that does not ping is not notified
		_ = send.Write(frameRead, []byte{6})
		want(Committed{9, 3, 7}, 6)
		_ = end()
	})
}

func TestDecodeCommitted(t *testing.T) {
	whole := appendCommitted(nil, Committed{300, 3, 1 << 40}, 9)
	for n := range whole {
		if _, _, err := decodeCommitted(whole[:n]); err == nil {
			t.Errorf("%d of %d bytes are taken for a notice", n, len(whole))
		}
	}
	for _, bad := range [][]byte{append(whole, 0), appendCommitted(nil, Committed{1, 1, -1}, 0)} {
		if _, _, err := decodeCommitted(bad); err == nil {
			t.Errorf("%x is taken for a notice", bad)
		}
	}
}
