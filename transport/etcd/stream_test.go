package etcd

import (
	"bufio"
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/etcd/internal/lockpb"
)

// A lineReader reads a streaming response line by line.
type lineReader struct {
	transcript
	t    *testing.T
	from *bufio.Scanner
}

// open sends a request whose response lasts until the test ends.
func (n *webNode) open(t *testing.T, path, body string) *lineReader {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, n.url+path, strings.NewReader(n.encode(body)))
	require.NoError(t, err)
	a, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	t.Cleanup(func() { _ = a.Body.Close() })
	return &lineReader{n.transcript, t, bufio.NewScanner(a.Body)}
}

func (l *lineReader) expect(want string) {
	l.t.Helper()
	l.from.Scan()
	if l.decode(l.from.Text()) != want {
		l.t.Errorf("%s\nnot %s (%v)", l.decode(l.from.Text()), want, l.from.Err())
	}
}

func (n *webNode) campaign(t *testing.T, lease int64, value string) {
	t.Helper()
	r := &lockpb.CampaignRequest{Name: []byte("e"), Lease: lease, Value: []byte(value)}
	_, err := n.Campaign(t.Context(), r)
	assert.NoError(t, err)
}

// Each leader and each of its values is reported immediately.
func TestObserve(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.campaign(t, 1, "one")
	l := n.open(t, "/v3/election/observe", `{"name":"<e>"}`)
	l.expect(`{"result":{"header":#1,"kv":{"key":"<e/1>","create_revision":"#1","mod_revision":"#1","version":"1","value":"<one>","lease":"1"}}}`)
	n.campaign(t, 1, "two")
	l.expect(`{"result":{"header":#2,"kv":{"key":"<e/1>","create_revision":"#1","mod_revision":"#2","version":"2","value":"<two>","lease":"1"}}}`)
	done := make(chan struct{})
	go func() {
		defer close(done)
		n.campaign(t, 2, "three")
	}()
	kit.WaitFor(t, "one key and one lease remain", func() bool { return len(n.queue(t, "e")) == 2 })
	n.unlock(t, "e/1")
	<-done
	l.expect(`{"result":{"header":#5,"kv":{"key":"<e/2>","create_revision":"#3","mod_revision":"#3","version":"1","value":"<three>","lease":"2"}}}`)
	n.unlock(t, "e/2") // there is no leader, which is not reported
	n.campaign(t, 1, "four")
	l.expect(`{"result":{"header":#7,"kv":{"key":"<e/1>","create_revision":"#7","mod_revision":"#7","version":"1","value":"<four>","lease":"1"}}}`)
}

// An observer that is slower than the leader gets all of its values, and then the next leader.
func TestObserveSkipsNoValue(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lease(t, 2)
	n.campaign(t, 1, "one")
	ctx, cancel := context.WithCancel(contextOf(t))
	defer cancel()
	var seen []string
	_ = n.Observe(&lockpb.LeaderRequest{Name: []byte("e")}, &observing{ctx: ctx, sent: func(r *lockpb.LeaderResponse) {
		seen = append(seen, string(r.Kv.Value))
		switch string(r.Kv.Value) {
		case "one":
			n.campaign(t, 1, "two")
			n.campaign(t, 1, "three")
			n.unlock(t, "e/1")
			n.campaign(t, 2, "next")
		case "next":
			cancel()
		}
	}})
	assert.Equal(t, []string{"one", "two", "three", "next"}, seen)
}

// An observer that has fallen behind the history learns that it has missed values.
func TestObserveAfterCompaction(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.campaign(t, 1, "one")
	ctx, cancel := context.WithCancel(contextOf(t))
	defer cancel()
	err := n.Observe(&lockpb.LeaderRequest{Name: []byte("e")}, &observing{ctx: ctx, sent: func(r *lockpb.LeaderResponse) {
		if string(r.Kv.Value) != "one" {
			cancel()
			return
		}
		n.campaign(t, 1, "two")
		n.campaign(t, 1, "three")
		overflowHistory(t, n.server)
	}})
	assert.ErrorIs(t, err, rpctypes.ErrGRPCCompacted)
}

// An HTTP waiter that closes its connection stops waiting.
func TestHangingUp(t *testing.T) {
	t.Parallel()
	n := startWeb(t)
	n.lease(t, 1)
	n.lock(t, "a", 1).held()
	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		if status, body := n.send(ctx, t, http.MethodPost, "/v3/lock/lock", n.encode(`{"name":"<a>"}`)); status != 0 {
			t.Errorf("got %d %s; want 0", status, body)
		}
	}()
	kit.WaitFor(t, "such queue", func() bool { return len(n.queue(t, "a")) == 2 })
	cancel()
	<-done
	kit.WaitFor(t, "such queue", func() bool {
		return slices.Equal(n.queue(t, "a"), []string{"a/1"}) && n.leases(t) == 1
	})
}
