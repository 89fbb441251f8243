package remote

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/mailbox"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/rpc"
)

// takeSent returns the commands that an idle backend has sent since the last call.
func (b *Backend) takeSent(t *testing.T) (all []api.Command) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var r wire.CommandReader
	for _, frame := range b.link.out.Take(nil) {
		for r.Reset(frame.(*lockdv1.ClientFrame)); r.More(); {
			c, err := r.Next()
			require.NoError(t, err)
			all = append(all, *c)
		}
	}
	return all
}

// exchange submits c to an idle backend, and responds with r.
func (b *Backend) exchange(t *testing.T, c api.Command, r api.Result) api.Result {
	p, err := b.start(&c)
	require.NoError(t, err)
	b.deliver(b.link, wire.Outcome{Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: c.Key(), Result: r}})
	return p.result
}

// An attach reports the latest time of any response or event, if the node can decode that.
func TestAttachesReportObservedTime(t *testing.T) {
	for _, c := range []struct {
		status                api.Status
		event, response, want api.Instant
	}{
		{api.StatusOK, 10, 20, 20},
		{api.StatusQueued, 10, 20, 20},
		{api.StatusOK, 30, 20, 30},
		{api.StatusBusy, 10, 20, 10},
	} {
		b, _ := idleBackend()
		attach := b.attachCommand(backend.Attachment{Session: 7, Renewal: 3, Seen: 4, Secret: api.Secret{5}})
		b.exchange(t, attach, api.Result{Status: api.StatusOK})
		release := api.Command{Op: api.OpRelease, Session: 7, Seq: 1}
		b.handleEvent(&api.Outcome{Kind: api.OutcomeGranted, Key: release.Key(), Result: api.Result{At: c.event}})
		b.exchange(t, release, api.Result{Status: c.status, At: c.response})

		_, b.link = idleBackend()
		b.reattach(b.sessions[7], b.link)
		b.exchange(t, attach, api.Result{Status: api.StatusOK})
		sent := b.takeSent(t)
		require.Len(t, sent, 2, "want two distinct attaches")
		require.NotEqual(t, sent[1].Key(), sent[0].Key(), "want two distinct attaches")
		for i, seen := range []api.EventID{0, 4} {
			assert.Equal(t, fmt.Sprint(api.Command{
				Op: api.OpAttach, Session: 7, Seq: 3, Seen: seen, Secret: api.Secret{5},
				Nonce: sent[i].Nonce, Observed: c.want,
			}), fmt.Sprint(sent[i]))
		}
	}
}

func TestFailedReattach(t *testing.T) {
	type effect struct{ retried, linkFailed, callFailed bool }
	for o, want := range map[*wire.Outcome]effect{
		{Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: &backend.OverloadError{RetryAfter: time.Second}}: {
			retried: true,
		},
		{Refusal: lockdv1.Refusal_REFUSAL_UNAVAILABLE}:                      {linkFailed: true},
		{Refusal: lockdv1.Refusal_REFUSAL_FORBIDDEN, Reason: "no right"}:    {callFailed: true},
		{Outcome: api.Outcome{Result: api.Result{Status: api.StatusLimit}}}: {linkFailed: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, l := idleBackend()
			b.log = slog.New(slog.DiscardHandler)
			first, _ := b.start(&api.Command{Op: api.OpRelease, Session: 7, Seq: 1})
			_, _ = b.start(&api.Command{Op: api.OpRelease, Session: 7, Seq: 2})
			sent := b.takeSent(t)
			require.Len(t, sent, 1, "want one attach for both commands")
			o.Kind, o.Key = api.OutcomeResponse, sent[0].Key()
			b.deliver(l, *o)
			pass(time.Second - 1)
			require.Nil(t, b.takeSent(t), "retried too early")
			pass(time.Second)
			failed := strings.Contains(fmt.Sprint(first.err), "no right")
			assert.Equal(t, want, effect{b.takeSent(t) != nil, l.failed.Load(), failed})
		})
	}
}

func TestRefusalsThatReplaceTheLink(t *testing.T) {
	for refusal, want := range map[lockdv1.Refusal]bool{
		lockdv1.Refusal_REFUSAL_UNKNOWN: true, lockdv1.Refusal_REFUSAL_UNAVAILABLE: true,
		lockdv1.Refusal_REFUSAL_OVERLOADED: false, lockdv1.Refusal_REFUSAL_FORBIDDEN: false,
	} {
		b, l := idleBackend()
		c := openCommand(1)
		_, _ = b.start(&c)
		b.deliver(l, wire.Outcome{Refusal: refusal, Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: c.Key()}})
		assert.Equal(t, want, l.failed.Load() && len(l.changed) == 1)
	}
}

func TestEndedSessionsAreForgotten(t *testing.T) {
	closing := api.Command{Op: api.OpClose, Session: 7, Seq: 1}
	ok := api.Result{Status: api.StatusOK, Session: 7}
	for name, end := range map[string]func(*Backend){
		"close":    func(b *Backend) { b.exchange(t, closing, ok) },
		"event":    func(b *Backend) { b.handleEvent(&api.Outcome{Kind: api.OutcomeEnded, Key: closing.Key()}) },
		"reattach": func(b *Backend) { b.endSession(b.sessions[7], &api.Result{Status: api.StatusSessionGone}, nil) },
		"last reader": func(b *Backend) {
			r := mailbox.New(&b.work)
			b.confirmSession(b.link, 7, &api.Command{Secret: api.Secret{1}}, r)
			b.exchange(t, closing, ok)
			b.unsubscribe(7, r)
		},
	} {
		b, l := idleBackend()
		b.exchange(t, openCommand(1), ok)
		assert.True(t, l.responded.Load())
		end(b)
		require.Empty(t, b.sessions, name)
	}
}

// The client does not rely on the node's check: it sends no command to a node of another build.
func TestClientRejectsAnotherBuildsNode(t *testing.T) {
	for name, greet := range map[string]func(grpc.ServerStream) error{
		"it does not check": func(s grpc.ServerStream) error {
			_ = s.SendMsg(&lockdv1.ServerFrame{Hello: &lockdv1.Hello{ClusterId: "c", Node: "n", Leader: "n"}})
			if s.RecvMsg(new(lockdv1.ClientFrame)) == nil {
				t.Error("the client sent a frame")
			}
			return nil
		},
		"it refuses": func(s grpc.ServerStream) error {
			_ = s.SetHeader(metadata.Pairs(wire.FormatKey, "257"))
			return status.Error(codes.Unimplemented, "refused")
		},
	} {
		t.Run(name, func(t *testing.T) {
			l, err := net.Listen("tcp", "127.0.0.1:0")
			require.NoError(t, err)
			node := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error { return greet(s) }))
			go func() { _ = node.Serve(l) }()
			defer node.Stop()
			b, err := Open([]string{l.Addr().String()}, Options{})
			require.NoError(t, err)
			defer b.Close()
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			go func() { _, _ = b.Do(ctx, api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Hour}) }()
			kit.WaitFor(t, "a diagnosis that names the build", func() bool {
				err := b.Diagnose()
				return err != nil && strings.Contains(err.(*UnreachedError).Diagnosis(), "no node of this build")
			})
		})
	}
}

// One connection serves more sessions, commands and events than the client or the node allow at a
// time. A missing reset would make it stall.
func TestConnectionOutlivesItsLimits(t *testing.T) {
	t.Parallel()
	b := newWorld(t, 1).open(Options{}, 0)
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	defer cancel()
	connect := func() *lockapi.Client {
		client, err := lockapi.New(b, lockapi.Options{TTL: time.Hour})
		require.NoError(t, err)
		return client
	}
	for range opensMax + 1 {
		client := connect()
		_, err := client.Mutex("x").TryAcquire(ctx)
		require.NoError(t, err)
		require.NoError(t, client.Close(ctx))
	}
	client := connect()
	const workers = 128 // four for each lock, so that most grants are events
	var working sync.WaitGroup
	for i := range workers {
		working.Go(func() {
			for range rpc.InFlightMax/2/workers + 1 {
				grant, err := client.Mutex(fmt.Sprint(i / 4)).Acquire(ctx)
				if !assert.NoError(t, err) || !assert.NoError(t, grant.Release(ctx)) {
					return
				}
			}
		})
	}
	working.Wait()
	require.NoError(t, client.Close(ctx))
}

func TestEveryURLOptionReachesItsField(t *testing.T) {
	u, err := url.Parse("lockd://a:1?cluster=id&ca=ca&cert=cert&key=key&auth-token-file=token")
	require.NoError(t, err)
	_, o, err := ParseURL(u)
	require.NoError(t, err)
	got := []string{o.Cluster, o.TLS.CA, o.TLS.Cert, o.TLS.Key, o.AuthTokenFile}
	if want := []string{"id", "ca", "cert", "key", "token"}; !slices.Equal(got, want) {
		t.Errorf("options %q, want %q", got, want)
	}
}
