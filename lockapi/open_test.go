package lockapi_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

func TestOpenRefusals(t *testing.T) {
	for _, c := range []struct {
		url  string
		o    lockapi.Options
		want error
		says string
	}{
		{url: "nowhere://x", want: lockapi.ErrUnsupported, says: "mem"},
		{url: "local:///x", want: lockapi.ErrUnsupported, says: "lockapi/local"},
		{url: "", want: lockapi.ErrInvalid, says: "lockapi/remote"},
		{url: "n1:7600", want: lockapi.ErrInvalid, says: "lockd://n1:7600"},
		{url: "10.0.0.1:7600,10.0.0.2:7600", want: lockapi.ErrInvalid, says: "lockd://10.0.0.1:7600,10.0.0.2:7600"},
		{url: "[::1]:7600", want: lockapi.ErrInvalid, says: "needs a scheme"},
		{url: "https://n1:7600", want: lockapi.ErrUnsupported, says: "lockd://HOST:PORT, with ?ca=FILE"},
		{url: "/x", want: lockapi.ErrInvalid, says: "mem://"},
		{url: "mem://secret:pass word@x\x7f", want: lockapi.ErrInvalid},
		{url: "refusing://u:secret@x", want: lockapi.ErrUnavailable, says: "open refusing://x:"},
		{url: "mem://x", o: lockapi.Options{TTL: time.Millisecond, Label: "\xff"}, want: lockapi.ErrInvalid, says: "label"},
		{url: "mem://x", o: lockapi.Options{TTL: 25 * time.Hour}, want: lockapi.ErrInvalid, says: "TTL"},
	} {
		_, err := lockapi.Open(t.Context(), c.url, c.o)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v; want %v with %q, and no secret", c.url, err, c.want, c.says)
		}
	}
	before := closes.Load()
	c, err := lockapi.Open(t.Context(), "counting://x", lockapi.Options{})
	require.NoError(t, err)
	if err := c.Close(t.Context()); err != nil || closes.Load() != before+1 {
		t.Errorf("close: %v, the backend was closed %d times", err, closes.Load()-before)
	}
	b, err := backend.Open(t.Context(), "counting://x")
	require.NoError(t, err)
	if c, err = lockapi.New(b, lockapi.Options{}); err != nil || c.Close(t.Context()) != nil || closes.Load() != before+1 {
		t.Errorf("a client has closed the backend of its caller (%v)", err)
	}
	assert.NoError(t, b.Close())
	defer func() {
		if recover() == nil {
			t.Error("a scheme was registered twice")
		}
	}()
	backend.Register("counting", func(context.Context, *url.URL) (backend.Backend, error) { return nil, nil })
}

func TestDefaults(t *testing.T) {
	b := mem.New()
	defer b.Close()
	_, err := lockapi.New(b, lockapi.Options{TTL: -1})
	assert.ErrorIs(t, err, lockapi.ErrInvalid, "negative TTL")
	c, err := lockapi.New(b, lockapi.Options{})
	require.NoError(t, err)
	defer c.Close(context.Background())
	g, err := c.Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	v, err := c.Inspect(t.Context(), "x")
	require.NoError(t, err)
	h := v.Holders[0]
	if parts := strings.Split(h.Label, "/"); len(parts) != 3 || parts[2] != filepath.Base(os.Args[0]) {
		t.Errorf("label %q", h.Label)
	}
	if h.Expires > lockapi.DefaultTTL || h.Expires < lockapi.DefaultTTL/2 {
		t.Errorf("expires in %v", time.Duration(h.Expires))
	}
	if d := time.Until(g.ValidUntil()); d > lockapi.DefaultTTL || d < lockapi.DefaultTTL/2 {
		t.Errorf("valid for %v", d)
	}
}

// The log has transitions: the start and end of a session, the loss of a grant.
func TestLog(t *testing.T) {
	var log bytes.Buffer
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		g := w.Acquire(c.Mutex("x"))
		l.Cut()
		<-g.Done()
		time.Sleep(ttl)
		l.Heal()
		time.Sleep(ttl)
		w.Release(w.Acquire(c.Mutex("y")))
	})
	text := log.String()
	for _, want := range []string{`msg="session opened" session=1 `, `msg="grant lost" name=x token=`,
		`msg="lockd: still retrying a request"`, `msg="session ended" session=1 `, `msg="session opened" session=2 `} {
		if strings.Count(text, want) != 1 {
			t.Errorf("not once %q in\n%s", want, text)
		}
	}
	if strings.Count(text, "\n") != 5 {
		t.Errorf("more than that:\n%s", text)
	}
}

// A session's end event can arrive before the response to its close. No warning is logged.
func TestEndEventBeforeCloseResponse(t *testing.T) {
	var log bytes.Buffer
	inWorld(t, func(t *testing.T, w *world) {
		c, l := w.Client(lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		w.Acquire(c.Mutex("x"))
		l.Behave(func(ctx context.Context, c api.Command, pass sessiontest.Pass) (api.Result, error) {
			r, err := pass()
			if c.Op == api.OpClose {
				<-ctx.Done() // canceled when the session ends
				return api.Result{}, sessiontest.ErrLine
			}
			return r, err
		}, nil)
		assert.NoError(t, c.Close(t.Context()))
	})
	if strings.Contains(log.String(), "WARN") {
		t.Errorf("warned of:\n%s", log.String())
	}
}

// Inspect retries while there is no response.
func TestInspectRetries(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		failing := &blind{Backend: w.Machine.Another(), fails: 3}
		c, err := lockapi.New(failing, lockapi.Options{})
		require.NoError(t, err)
		w.Clients = append(w.Clients, c)
		if _, err := c.Inspect(t.Context(), "x"); err != nil || failing.fails != 0 {
			t.Errorf("%v with %d failures left", err, failing.fails)
		}
		failing.fails = 1 << 30
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if _, err := c.Inspect(ctx, "x"); !errors.Is(err, lockapi.ErrUnavailable) ||
			!errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("error %v", err)
		}
		failing.fails = 0
		if _, err := c.Inspect(t.Context(), ""); !errors.Is(err, lockapi.ErrInvalid) {
			t.Errorf("error %v", err)
		}
	})
}

type blind struct {
	backend.Backend
	fails int
}

func (b *blind) Inspect(ctx context.Context, q backend.Query) (backend.View, error) {
	if b.fails > 0 {
		b.fails--
		return backend.View{}, lockapi.ErrUnavailable
	}
	return b.Backend.Inspect(ctx, q)
}

// ErrorOf has an error for every status.
func TestErrorOf(t *testing.T) {
	for status := api.StatusOK; status <= api.StatusLevel; status++ {
		r := api.OverLimit(api.LimitName, 7)
		r.Status = status
		err := backend.ErrorOf(r)
		if fine := status == api.StatusOK || status == api.StatusQueued; (err == nil) != fine {
			t.Errorf("status %d: %v", status, err)
		}
	}
	err := backend.ErrorOf(api.OverLimit(api.LimitReentry, 1025))
	var limit *backend.LimitError
	if !errors.Is(err, lockapi.ErrLimit) || !errors.As(err, &limit) || limit.Value != 1025 ||
		!strings.Contains(err.Error(), "1025") {
		t.Errorf("limit: %v", err)
	}
	assert.ErrorIs(t, backend.ErrorOf(api.Result{Status: 200}), lockapi.ErrUnsupported, "a status from the future")
}
