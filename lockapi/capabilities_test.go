package lockapi_test

import (
	"errors"
	"log"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/sessiontest"
)

// Each capability that is required and missing is an error that names it.
func TestRequiredCapabilities(t *testing.T) {
	all := capability.Set{
		Backend: "most", Fair: true, Fencing: true, Shared: true, Semaphores: true, Atomic: true, Expiry: true,
		Copies: true, Tokens: capability.TokensInSequence, Survives: capability.SurvivesProcess,
	}
	machine := mem.New()
	defer machine.Close()
	for _, test := range []struct {
		require capability.Set
		says    string
	}{
		{capability.Set{Fair: true}, "fair queues"},
		{capability.Set{Fencing: true}, "fencing tokens"},
		{capability.Set{Shared: true}, "shared locks"},
		{capability.Set{Semaphores: true}, "semaphores"},
		{capability.Set{Atomic: true}, "several names"},
		{capability.Set{Expiry: true}, "lease expiry"},
		{capability.Set{Copies: true}, "copied processes"},
		{capability.Set{Survives: capability.SurvivesProcess}, "survive the end of a process"},
		{capability.Set{Tokens: capability.TokensAcrossNames}, "tokens that increase across names"},
		{capability.Set{Backend: "most"}, `being "most"`},
	} {
		o := lockapi.Options{Require: test.require}
		_, err := lockapi.New(&sessiontest.Limited{
			Backend: machine, Has: capability.Set{Backend: "little", Survives: capability.SurvivesClient},
		}, o)
		if !errors.Is(err, lockapi.ErrUnsupported) || !strings.Contains(err.Error(), test.says) ||
			!strings.Contains(err.Error(), `"little"`) {
			t.Errorf("%+v: got %v; want ErrUnsupported with %q and the backend's name", test.require, err, test.says)
		}
		if _, err := lockapi.New(&sessiontest.Limited{Backend: machine, Has: all}, o); err != nil {
			t.Errorf("%+v: got %v; want no error", test.require, err)
		}
	}
	_, err := lockapi.New(&sessiontest.Limited{Backend: machine, Has: capability.Set{}},
		lockapi.Options{Require: all})
	if err == nil || strings.Count(err.Error(), ", ") != 9 {
		t.Errorf("got %v; want all ten that are missing", err)
	}
	if _, err := lockapi.New(&sessiontest.Limited{Backend: machine, Has: capability.Set{}},
		lockapi.Options{}); err != nil {
		t.Errorf("nothing is required: %v", err)
	}
}

// A backend that Open rejects is closed.
func TestOpenWithoutRequiredCapability(t *testing.T) {
	before := closes.Load()
	o := lockapi.Options{Require: capability.Set{Survives: capability.SurvivesMinority}}
	if _, err := lockapi.Open(t.Context(), "counting://x", o); !errors.Is(err, lockapi.ErrUnsupported) {
		t.Errorf("got %v; want ErrUnsupported", err)
	}
	if closes.Load() != before+1 {
		t.Error("the backend was not closed")
	}
}

// A backend's caveat is logged.
func TestCaveatIsLogged(t *testing.T) {
	var log strings.Builder
	c, err := lockapi.New(&sessiontest.Limited{Has: capability.Set{Caveat: "other hosts do not see it"}},
		lockapi.Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(t.Context()); err != nil { // it waits for the log
		t.Fatal(err)
	}
	if !strings.Contains(log.String(), "other hosts do not see it") {
		t.Errorf("the log: %s", &log)
	}
}

// Without a Logger, the caveat goes to the default one.
func TestCaveatIsLoggedByDefault(t *testing.T) {
	var text strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&text) // slog.Default writes there
	c, err := lockapi.New(&sessiontest.Limited{Has: capability.Set{Caveat: "it was reset"}}, lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := c.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(text.String(), "it was reset") {
		t.Errorf("the log: %s", &text)
	}
}

// asked counts calls to Capabilities.
type asked struct {
	backend.Backend
	times atomic.Int32
}

func (a *asked) Capabilities() capability.Set {
	a.times.Add(1)
	return a.Backend.Capabilities()
}

// A client reads its backend's capabilities once, so that acquires do not pay for it.
func TestCapabilitiesAreReadOnce(t *testing.T) {
	backend := &asked{Backend: mem.New()}
	defer backend.Close()
	c, err := lockapi.New(backend, lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close(t.Context())
	grant, err := c.RWMutex("name").WithMinHold(time.Millisecond).Acquire(t.Context())
	if err == nil {
		err = grant.Store(t.Context(), "value")
	}
	if err == nil {
		grant, err = grant.Downgrade(t.Context())
	}
	if err == nil {
		err = grant.Release(t.Context())
	}
	if n := backend.times.Load(); n != 1 || err != nil {
		t.Errorf("asked %d times, %v", n, err)
	}
}
