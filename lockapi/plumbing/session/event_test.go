package session

import (
	"context"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// Events are acknowledged up to the first gap, and duplicates are recognized on both sides of it.
func TestEventsOutOfOrder(t *testing.T) {
	s := testSession(t, silent{})
	for i, step := range []struct {
		event, seen api.EventID
		fresh, gap  bool
	}{
		{1, 1, true, false}, {3, 1, true, true}, {4, 1, true, true}, {3, 1, false, false}, {6, 1, true, true},
		{2, 4, true, true}, {4, 4, false, false}, {5, 6, true, false},
	} {
		if fresh, gap := s.recordEvent(step.event); fresh != step.fresh || gap != step.gap || s.seen != step.seen {
			t.Errorf("step %d: fresh %t, gap %t, seen %d", i, fresh, gap, s.seen)
		}
	}
}

// A channel that was full, apart from the slot for the session's end, might have dropped events.
func TestFullEventChannelRequestsARenewal(t *testing.T) {
	for _, test := range []struct {
		events, capacity int
		want             bool
	}{{1, 1, false}, {6, 8, false}, {7, 8, true}} {
		s, events := testSession(t, silent{}), make(chan api.Outcome, test.capacity)
		for range test.events {
			events <- api.Outcome{}
		}
		close(events)
		s.cancel(nil)
		s.listen(events)
		if s.renewals.wanted != test.want {
			t.Errorf("%+v: want a renewal only as the row says", test)
		}
	}
}

// The cause of a loss says what happened. The grant lacks a token, as from a faulty backend.
func TestCauseOfALoss(t *testing.T) {
	s := testSession(t, silent{})
	for want, test := range map[string]struct {
		status api.Status
		until  api.Instant
	}{"max hold": {api.StatusMaxHold, 1}, "has lost it": {api.StatusMaxHold, 0}, "operator": {api.StatusForced, 1}} {
		c := api.Command{Specs: []api.LockSpec{backend.Exclusive("a"), backend.Exclusive("b")}}
		g := newGrant(s, &c, &api.Result{Grant: 1})
		s.grants[1], g.until = g, test.until
		s.handleLoss(&api.Outcome{Result: api.Result{Status: test.status, Grant: 1}})
		if !strings.Contains(g.cause.Error(), want) || g.TokenOf("b") != 0 {
			t.Errorf("%v: %v, token %d", test.status, g.cause, g.TokenOf("b"))
		}
	}
}

// attaching records its attachments, and fails them with err.
type attaching struct {
	silent
	err  error
	all  []backend.Attachment
	last context.Context
}

func (b *attaching) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	b.all, b.last = append(b.all, a), ctx
	return nil, b.err
}

func TestAttachContinuesTheStream(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := new(attaching)
		s := testSession(t, b)
		s.id = 7
		for i := range 2 {
			s.seen += 5
			_, err := s.attach()
			require.NoError(t, err)
			want := backend.Attachment{
				Session: 7, Renewal: api.Seq(i + 1), Seen: s.seen, Secret: s.secret,
			}
			require.NotNil(t, b.all[i].Reliance)
			b.all[i].Reliance = nil // functions cannot be compared
			if !reflect.DeepEqual(b.all[i], want) {
				t.Errorf("got %+v, want %+v", b.all[i], want)
			}
		}
		time.Sleep(s.ttl)
		require.NoError(t, b.last.Err(), "the attach's timeout has ended its stream")
		require.NotEqual(t, testSession(t, b).secret, s.secret, "two sessions have the same secret")
	})
}

func TestAttachThatCannotSucceedEndsTheSession(t *testing.T) {
	for _, want := range []error{
		backend.ErrSessionGone, backend.ErrBadSecret, backend.ErrClosed,
		backend.ErrInvalid, backend.ErrLimit, backend.ErrUnsupported,
	} {
		synctest.Test(t, func(t *testing.T) {
			b, broken := &attaching{err: want}, make(chan api.Outcome)
			close(broken)
			s := testSession(t, b)
			s.tasks.Go(func() { s.listen(broken) })
			time.Sleep(time.Second)
			require.ErrorIs(t, s.cause(), want)
		})
	}
}
