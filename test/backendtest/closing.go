package backendtest

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func closeBackend(t *testing.T, b backend.Backend) {
	s := openSession(t, b, api.Hour)
	events := s.attach(s.ctx)
	for range 2 {
		if err := b.Close(); err != nil {
			t.Fatalf("close: %v", err)
		}
	}
	s.wantEnd(events)
	if _, err := b.Do(s.ctx, s.acquire(name("closed"), 0, 0)); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("do: %v", err)
	}
	if _, err := b.Attach(s.ctx, s.attachment()); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("attach: %v", err)
	}
	if _, err := b.Inspect(s.ctx, backend.Query{}); !errors.Is(err, lockapi.ErrClosed) {
		t.Errorf("inspect: %v", err)
	}
}

// closeInFlight closes a backend while goroutines use it. All calls must return.
func closeInFlight(t *testing.T, b backend.Backend) {
	ctx := testContext(t)
	var begun, over sync.WaitGroup
	untilClosed := func(call func() error) {
		begun.Add(1)
		over.Go(func() {
			err := call()
			begun.Done()
			for ; !errors.Is(err, lockapi.ErrClosed); err = call() {
				again := err == nil || errors.Is(err, lockapi.ErrUnknown) || errors.Is(err, lockapi.ErrUnavailable)
				if !again || ctx.Err() != nil {
					t.Errorf("while the backend was closed: %v", err)
					return
				}
			}
		})
	}
	for range 5 {
		s, n := openSession(t, b, api.Hour), name("closing")
		untilClosed(func() error {
			_, err := b.Do(ctx, s.acquire(n, 0, 0))
			return err
		})
		untilClosed(func() error {
			_, err := b.Inspect(ctx, backend.Query{Name: n})
			return err
		})
		untilClosed(func() error {
			attached, cancel := context.WithCancel(ctx)
			defer cancel()
			_, err := b.Attach(attached, s.attachment())
			return err
		})
	}
	begun.Wait()
	if err := b.Close(); err != nil {
		t.Errorf("close: %v", err)
	}
	over.Wait()
}
