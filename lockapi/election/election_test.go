package election_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// newClient returns a client that acts as a separate process.
func newClient(t *testing.T, machine *mem.Backend) *lockapi.Client {
	t.Helper()
	backend := machine.Another()
	c, err := lockapi.New(backend, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() {
		assert.NoError(t, errors.Join(c.Close(context.Background()), backend.Close()))
	})
	return c
}

// endSession ends the client's session without its knowledge, as if it had expired.
func endSession(t *testing.T, machine *mem.Backend, c *lockapi.Client) {
	t.Helper()
	r, err := machine.Do(t.Context(), api.Command{
		Op: api.OpClose, Session: api.SessionID(c.Session()), Seq: 100,
	})
	if err != nil || r.Status != api.StatusOK {
		t.Fatalf("got %+v, %v; want StatusOK", r, err)
	}
}

// waitFor waits until the election's mutex satisfies a condition.
func waitFor(t *testing.T, machine *mem.Backend, wanted func(api.LockView) bool) {
	t.Helper()
	for {
		v, err := machine.Inspect(t.Context(), backend.Query{Name: "seat"})
		require.NoError(t, err)
		if wanted(v.Locks[0]) {
			return
		}
	}
}

// At most one candidate leads at a time, and each leader has a higher token.
func TestOneLeads(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	var leaders atomic.Int32
	var last lockapi.Token // guarded by the election
	done := make(chan error)
	candidates := []string{"a", "b", "c"}
	for _, name := range candidates {
		seat := election.New(newClient(t, machine), "seat", name)
		go func() {
			var err error
			for i := 0; i < 50 && err == nil; i++ {
				err = seat.Run(t.Context(), func(ctx context.Context, token lockapi.Token) error {
					if n := leaders.Add(1); n != 1 {
						t.Errorf("%d lead", n)
					}
					if token <= last {
						t.Errorf("token %d after %d", token, last)
					}
					last = token
					leaders.Add(-1)
					return ctx.Err()
				})
			}
			done <- err
		}()
	}
	for range candidates {
		assert.NoError(t, <-done)
	}
}

// A leader that has lost its session is notified, and the next candidate takes over.
func TestLoss(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	one, two := newClient(t, machine), newClient(t, machine)
	first, err := election.New(one, "seat", "one").Campaign(t.Context())
	require.NoError(t, err)
	if !first.Valid() || kit.GrantContext(first).Err() != nil {
		t.Fatal("it does not lead")
	}
	next := make(chan *election.Leadership)
	go func() {
		l, err := election.New(two, "seat", "two").Campaign(t.Context())
		assert.NoError(t, err)
		next <- l
	}()
	waitFor(t, machine, func(l api.LockView) bool { return l.Waits == 1 && l.Waiters[0].Owner == "two" })
	endSession(t, machine, one)
	<-first.Done()
	<-first.Done()
	if cause := first.Err(); !errors.Is(cause, lockapi.ErrLost) || first.Valid() {
		t.Errorf("the first leader: %v, valid: %v", cause, first.Valid())
	}
	assert.ErrorIs(t, first.Resign(t.Context()), lockapi.ErrLost, "resign")
	if second := <-next; second != nil && second.Token <= first.Token {
		t.Errorf("token %d after %d", second.Token, first.Token)
	}
}

// A mutex is reentrant, but two goroutines must not both lead.
func TestCandidateLeadsOnce(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	first, err := election.New(c, "seat", "a").Campaign(t.Context())
	require.NoError(t, err)
	_, err = election.New(c, "seat", "a").Campaign(t.Context())
	require.ErrorIs(t, err, election.ErrLeading, "the second campaign")
	if !first.Valid() {
		t.Error("the second campaign has ended the leadership")
	}
	assert.NoError(t, first.Resign(t.Context()))
	waitFor(t, machine, func(l api.LockView) bool { return l.Holds == 0 })
}

// A campaign that ends without success leaves nothing in the queue.
func TestCampaignEnds(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	_, err := election.New(newClient(t, machine), "seat", "a").Campaign(t.Context())
	require.NoError(t, err)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error)
	seat := election.New(newClient(t, machine), "seat", "b")
	go func() {
		_, err := seat.Campaign(ctx)
		ended <- err
	}()
	waitFor(t, machine, func(l api.LockView) bool { return l.Waits == 1 })
	cancel()
	assert.ErrorIs(t, <-ended, context.Canceled)
	waitFor(t, machine, func(l api.LockView) bool { return l.Waits == 0 })
}

func TestInvalidNames(t *testing.T) {
	machine := mem.New()
	defer machine.Close()
	c := newClient(t, machine)
	for _, names := range [][2]string{{"seat", ""}, {"seat", "~1"}, {"", "a"}} {
		if _, err := election.New(c, names[0], names[1]).Campaign(t.Context()); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("%q: got %v; want ErrInvalid", names, err)
		}
	}
	if id := c.Session(); id != 0 {
		t.Errorf("session %d was opened", id)
	}
}
