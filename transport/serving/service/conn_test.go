package service

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// A scriptedBackend gives every command the same response, and accepts every attach.
type scriptedBackend struct {
	plainBackend
	result   api.Result
	err      error
	attached backend.Attachment
	onEvent  func(*api.Outcome) bool
}

func (b *scriptedBackend) Submit(c api.Command, respond func(api.Key, api.Result, error)) {
	respond(c.Key(), b.result, b.err)
}

func (b *scriptedBackend) Subscribe(a backend.Attachment, onEvent func(*api.Outcome) bool, respond func(error)) func() {
	b.attached, b.onEvent = a, onEvent
	respond(nil)
	return func() {}
}

// An eventRecorder treats an event like a response.
type eventRecorder struct{ recorder }

func (l *eventRecorder) Event(o *api.Outcome) bool {
	l.Respond(o.Key, o.Result, nil)
	return true
}

// scriptedConn returns a connection that has attached session 1, and may use the prefix "n".
func scriptedConn(t *testing.T) (*Conn, *scriptedBackend, *eventRecorder) {
	b, l := &scriptedBackend{plainBackend: plainBackend{mem.New()}}, &eventRecorder{}
	s := serve(t, b, Options{Authorizer: accesstest.Open(t, "identities: []\nanyone: [{prefix: n, rights: [acquire]}]\n")})
	conn := s.NewConn(anyone(s), l, 2)
	conn.Submit(attachCommand(1, 1))
	return conn, b, l
}

func TestAttachKeepsEveryField(t *testing.T) {
	conn, b, _ := scriptedConn(t)
	conn.Submit(&api.Command{Op: api.OpAttach, Session: 1, Seq: 3, Seen: 4, Observed: 5, Secret: secret})
	want := backend.Attachment{
		Session: 1, Renewal: 3, Seen: 4, Observed: 5, Secret: secret, Identity: "unknown address", Caller: conn,
	}
	require.Equal(t, want, b.attached)
	require.True(t, b.attached.Caller.Wants(api.OpAttach, 0))
	conn.Close()
	require.False(t, b.attached.Caller.Wants(api.OpAttach, 0), "an attach must not outlive its connection")
}

func TestDeadlocksAreRedactedInResponsesAndEvents(t *testing.T) {
	conn, b, l := scriptedConn(t)
	b.result = api.Deadlocked([]api.Link{{Name: "n1"}, {Name: "secret"}}, api.NoSpec)
	want := api.Deadlocked([]api.Link{{Name: "n1"}, {}}, api.NoSpec)
	conn.Submit(acquireCommand(1, 1))
	require.Equal(t, want, l.lastResult, "the response is not redacted")
	shared := &api.Outcome{Result: b.result}
	b.onEvent(shared)
	require.Len(t, l.log, 3, "the event is not redacted")
	require.Equal(t, want, l.lastResult, "the event is not redacted")
	require.Equal(t, b.result, shared.Result, "other subscribers get the redacted event")
}

//fault:blocker-needs-no-right
//fault:timeout-event-is-not-redacted
func TestBlockerNeedsTheRightToRead(t *testing.T) {
	for name, isShown := range map[string]bool{"n1": true, "secret": false} {
		conn, b, l := scriptedConn(t)
		b.result = api.Result{Status: api.StatusTimeout}
		b.result.SetBlocker(api.Blocker{Name: name, Who: "anna"})
		conn.Submit(acquireCommand(1, 1))
		_, has := l.lastResult.Blocker()
		require.Equal(t, isShown, has, "the response for %s", name)
		b.onEvent(&api.Outcome{Kind: api.OutcomeGranted, Result: b.result})
		_, has = l.lastResult.Blocker()
		require.Equal(t, isShown, has, "the event for %s", name)
	}
}

func TestCommandsThatAConnRejects(t *testing.T) {
	conn, b, l := scriptedConn(t)
	for _, c := range []api.Command{{Behalf: api.BehalfNobody}, {Own: true}, {Expires: 1}} {
		c.Op, c.Session = api.OpRelease, 1
		conn.Submit(&c)
		require.Equal(t, api.StatusLevel, l.lastResult.Status, "a client may send %+v", c)
	}
	b.err = pending.ErrKeyReused
	conn.Submit(acquireCommand(1, 1))
	require.Equal(t, api.StatusSeqReused, l.lastResult.Status, "a reused seq is an ordinary error")
	require.Nil(t, l.errs, "a reused seq is an ordinary error")
	conn.Submit(&api.Command{Op: api.OpAcquire, Session: 1, Specs: []api.LockSpec{{Name: "secret"}}})
	require.ErrorIs(t, errors.Join(l.errs...), backend.ErrForbidden)
}

func TestOnlyASuccessfulOpenAddsItsSession(t *testing.T) {
	for status, want := range map[api.Status]error{api.StatusOK: nil, api.StatusInvalid: ErrNotAttached} {
		conn, b, l := scriptedConn(t)
		b.result = api.Result{Status: status, Session: 2}
		conn.Submit(openCommand(1))
		conn.Submit(acquireCommand(2, 1))
		require.ErrorIs(t, errors.Join(l.errs...), want)
	}
}

func TestAttachesAndEventsContainPanics(t *testing.T) {
	conn, b, l := scriptedConn(t)
	l.fails = true
	b.onEvent(&api.Outcome{})
	require.True(t, l.ended, "a panic in an event leaves the connection open")
	l.ended = false
	conn.Submit(attachCommand(1, 2))
	require.True(t, l.ended, "a panic in an attach leaves the connection open")
	require.True(t, conn.mu.TryLock(), "the connection stays locked, so its next event would block the node")
}

func TestOverloadSparesWhatAClientHolds(t *testing.T) {
	conn, _, l := scriptedConn(t)
	conn.service.Usage.WithLimit(usage.Commands, 8)
	conn.account.Add(usage.Commands, 2)
	for _, op := range []api.Op{
		api.OpRenew, api.OpAttach, api.OpClose, api.OpRelease, api.OpExtend, api.OpAbandon,
	} {
		conn.Submit(&api.Command{Op: op, Session: 1})
		require.NoError(t, errors.Join(l.errs...), op.String())
	}
	conn.Close()
	conn.Submit(openCommand(1))
	conn.Submit(attachCommand(1, 2))
	require.Equal(t, 2, conn.service.Usage.Total(usage.Commands), "a closed connection leaks quota")
}
