package session

import (
	"context"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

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
