package remote

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// TestUnreached: when the context ends, the error says what is wrong with each endpoint.
func TestUnreached(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: fmt.Errorf("connect: %w", syscall.ECONNREFUSED)}
	for _, tc := range []struct {
		second          error
		text            string
		failed, refused bool
	}{
		{refused, "b:1 (connection refused)", true, true},
		{&net.OpError{Op: "dial", Err: errors.New("no route")}, "b:1 (no route)", true, false},
		{io.ErrUnexpectedEOF, "b:1 (unexpected EOF)", true, false},
		{context.DeadlineExceeded, "b:1 (no response)", true, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b, err := Open([]string{"a:1", "b:1"}, Options{Dial: func(_ context.Context, address string) (net.Conn, error) {
				if address == "a:1" {
					return nil, refused
				}
				return nil, tc.second
			}})
			require.NoError(t, err)
			defer b.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, inspected := b.Inspect(ctx, backend.Query{Name: "x"})
			client, err := lockapi.New(b, lockapi.Options{Logger: slog.New(slog.DiscardHandler)})
			require.NoError(t, err)
			defer client.Close(ctx)
			again, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			_, acquired := client.Mutex("x").Acquire(again)
			for _, err := range []error{b.Reach(ctx), inspected, acquired} {
				var u *UnreachedError
				if !errors.As(err, &u) || !errors.Is(err, lockapi.ErrUnavailable) || !errors.Is(err, context.DeadlineExceeded) {
					t.Fatalf("got %v; want an UnreachedError with ErrUnavailable and the context's error", err)
				}
				if u.Failed() != tc.failed || u.Refused() != tc.refused || len(u.Endpoints) != 2 {
					t.Errorf("got %+v; want two endpoints, failed: %t, refused: %t", u, tc.failed, tc.refused)
				}
				if s := err.Error(); strings.Count(s, "a:1 (connection refused), "+tc.text) != 1 {
					t.Errorf("got %v; want each endpoint's error once", s)
				}
			}
		})
	}
}

// The error says nothing about an endpoint that has not been dialed yet.
func TestUnreachedBeforeDial(t *testing.T) {
	b := newAddressBook([]string{"a:1", "b:1"})
	b.noteDial("a:1", io.EOF)
	b.noteDial("c:1", io.EOF) // learned, not given
	u := &UnreachedError{Endpoints: b.failures(), cause: context.Canceled}
	if s := u.Error(); u.Failed() || u.Refused() || !strings.Contains(s, "a:1 (EOF), b:1:") || len(b.failed) != 1 {
		t.Errorf("got %v, %v; want only the dialed endpoint's error", s, b.failed)
	}
	b.noteDial("a:1", nil)
	u.Endpoints = b.failures()
	if s := u.Error(); strings.Contains(s, "(") {
		t.Errorf("got %v; want no endpoint's error", s)
	}
}
