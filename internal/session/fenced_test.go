package session

import (
	"context"
	"log/slog"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// silent is a Backend that never responds.
type silent struct{ backend.Backend }

func (silent) Capabilities() backend.Capabilities { return backend.Capabilities{Expiry: true} }

// A client that is fenced at any time during an acquire opens no new session.
func TestFencedClientOpensNoSession(t *testing.T) {
	for range 5000 {
		c, err := NewClient(silent{}, Config{Logger: slog.New(slog.DiscardHandler)})
		require.NoError(t, err)
		s := newSession(c)
		c.current = s
		fenced := make(chan struct{})
		go func() {
			defer close(fenced)
			s.end(backend.ErrFenced)
		}()
		for err == nil {
			var got *Session
			if got, err = c.currentSession(false); err == nil && got != s {
				got.cancel(context.Canceled)
				t.Fatal("it has begun another")
			}
		}
		<-fenced
		require.ErrorIs(t, err, backend.ErrFenced)
	}
}
