package service

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/access"
)

// A session belongs to the identity that opened it, which can use it from any connection. Another
// identity cannot, even with a stolen secret.
func TestSessionBelongsToAnIdentity(t *testing.T) {
	text := "identities:\n"
	for _, name := range []string{"owner", "thief"} {
		text += fmt.Sprintf("- {name: %s, auth-tokens: [%s], rules: [{prefix: \"\", rights: [acquire]}]}\n",
			name, access.HashAuthToken(name))
	}
	authorizer := accesstest.Open(t, text)
	b := &delayingBackend{Backend: mem.New()}
	defer b.Close()
	s, err := New(b, Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	defer s.Close(context.Background())
	// send sends a command over a new connection.
	send := func(token string, c *api.Command) (api.Result, error) {
		l := &recorder{}
		conn := s.NewConn(authorizer.Caller("test", nil, nil).With(token), l, 9)
		defer conn.Close()
		conn.Submit(c)
		return l.lastResult, errors.Join(append(l.errs, backend.ErrorOf(l.lastResult))...)
	}
	open := openCommand(1)
	open.Identity = "thief" // the client cannot choose this
	opened, err := send("owner", open)
	require.NoError(t, err)
	if _, err := b.Do(t.Context(), api.Command{
		Op: api.OpAcquire, Session: opened.Session, Seq: 1, Specs: []api.LockSpec{backend.Exclusive("x")},
	}); err != nil {
		t.Fatal(err)
	}
	if v, err := s.Inspect(t.Context(), backend.Query{Name: "x"}); err != nil ||
		v.Locks[0].Holders[0].Identity != "owner" {
		t.Errorf("what the session holds belongs to another identity: %+v, %v", v.Locks, err)
	}
	attach := attachCommand(opened.Session, 1)
	_, err = send("thief", attach)
	assert.ErrorIs(t, err, backend.ErrBadSecret, "an attach by another identity")
	_, err = send("owner", attach)
	assert.NoError(t, err, "an attach by its own identity")
}

// A connection may open and close any number of sessions in turn.
func TestClosedSessionsDoNotCount(t *testing.T) {
	s, _ := newService(t)
	l := &recorder{}
	conn := s.NewConn(anyone(s), l, 1)
	for n := range uint64(3) {
		conn.Submit(openCommand(n + 1))
		id := l.lastResult.Session
		conn.Submit(&api.Command{Op: api.OpClose, Session: id, Seq: 1, Mark: 1})
		if len(l.errs) > 0 || l.lastResult.Status != api.StatusOK {
			t.Fatalf("session %d: %+v, %v", n+1, l.lastResult, l.errs)
		}
	}
}
