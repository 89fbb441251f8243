package session

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
)

// Config configures a Client. lockapi.Options documents the fields that the two share.
type Config struct {
	TTL             time.Duration
	Label           string
	Require         capability.Set
	WaitInDeadlocks bool
	OnWarning       func(Warning)
	WarnBefore      time.Duration
	OnReport        Hook
	Logger          *slog.Logger

	BackgroundRelease bool

	// Within are the grants in which an acquire is nested if its context says nothing about that.
	Within []api.GrantRef
	// OutageLogger, if set, gets the diagnoses of a backend.Diagnoser, and enables Client.Explain.
	OutageLogger *slog.Logger
	// CloseBackend makes Client.Close close the backend.
	CloseBackend bool
	// NewGrant allocates a zero Grant, apart from its Public field. It lets lockapi embed the Grant
	// in its own type, which saves an allocation per acquire. It is called with a mutex held. A
	// client that acquires only on behalf of others does not need it.
	NewGrant func(name string, token api.Token) *Grant
}

// Clocked is a backend together with the clock for local leases, which replaces the system's boot
// clock. Tests need it because that clock does not advance in a synctest bubble.
type Clocked struct {
	backend.Backend
	Now func() time.Duration
	// IsFake makes the client ignore Config.Within, so that a test does not depend on what runs it.
	IsFake bool
}

// WithClock returns b as a Clocked, or unchanged if now is nil.
func WithClock(b backend.Backend, now func() time.Duration) backend.Backend {
	if now == nil {
		return b
	}
	return Clocked{Backend: b, Now: now}
}

// Validate returns an error that lists every invalid field.
func (o *Config) Validate() error {
	var all []error
	if ttl := api.Duration(o.TTL); o.TTL != 0 && (ttl < api.TTLMin || ttl > api.TTLMax) {
		all = append(all, fmt.Errorf("%w (%s): TTL is %v", backend.ErrInvalid, api.LimitTTL, o.TTL))
	}
	ttl := cmp.Or(o.TTL, backend.DefaultTTL)
	if most := warnBeforeMax(ttl); o.WarnBefore < 0 || o.WarnBefore > max(most, 0) {
		all = append(all, fmt.Errorf("%w: WarnBefore is %v; with a TTL of %v it must be 0 to %v",
			backend.ErrInvalid, o.WarnBefore, ttl, most))
	}
	if o.WarnBefore != 0 && o.OnWarning == nil {
		all = append(all, fmt.Errorf("%w: WarnBefore is set, but OnWarning is not", backend.ErrInvalid))
	}
	if !api.ValidText(o.Label, api.LabelSizeMax) {
		all = append(all, fmt.Errorf("%w (%s)", backend.ErrInvalid, api.LimitLabel))
	}
	return errors.Join(all...)
}

func (o Config) withDefaults() Config {
	o.TTL = cmp.Or(o.TTL, backend.DefaultTTL)
	if o.Label == "" {
		program := "unknown"
		if len(os.Args) > 0 {
			program = os.Args[0]
		}
		o.Label = LabelFor(program)
	}
	o.Logger = logqueue.New(o.Logger)
	return o
}

// LabelFor returns the label host/pid/program, truncated to the maximum size.
func LabelFor(program string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	label := host + "/" + strconv.Itoa(os.Getpid()) + "/" + filepath.Base(program)
	label = strings.ReplaceAll(label, "\x00", "")
	label = label[:min(len(label), api.LabelSizeMax)]
	return strings.ToValidUTF8(label, "") // truncation can split a rune
}
