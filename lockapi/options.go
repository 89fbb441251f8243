package lockapi

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/clock"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// DefaultTTL is the TTL of a session unless Options.TTL is set: 10 seconds.
const DefaultTTL = backend.DefaultTTL

// Capabilities are the guarantees of a backend: see Options.Require.
type Capabilities = backend.Capabilities

// The failures that grants can survive, for Capabilities.Survives.
const (
	SurvivesClient   = backend.SurvivesClient
	SurvivesProcess  = backend.SurvivesProcess
	SurvivesMinority = backend.SurvivesMinority
)

// Options of a Client. The zero value works.
type Options struct {
	// TTL is after which time without a renewal the service releases what this client
	// holds. 0 is DefaultTTL; else 500 ms to 24 h. With less than about 4 s, an election
	// may cause the loss of grants. It has no effect on local:// (see Capabilities.Expiry).
	TTL time.Duration
	// Label names this client in lists: at most 128 bytes of UTF-8. "" is
	// host/pid/program.
	Label string
	// SessionFile, if not empty, is a file in which the client saves its session before
	// it acquires anything, so that after a crash the next process can resume it: see
	// Client.Resume. Each process needs its own file, on a disk that keeps it after
	// the crash. If that disk hangs, the first acquire and Close wait for it, and nothing
	// else does. The file has mode 0600: whoever can read it can act for the session.
	// Close removes it.
	SessionFile string
	// WaitInDeadlocks: an acquire that would wait for ever, because of what its own owner holds, waits all the same, instead of getting ErrDeadlock. Its
	// context or those of others may end, which is the only way out.
	WaitInDeadlocks bool
	// OnWarning, if not nil, is called when the client will lose all that it holds in
	// less than WarnBefore unless the service answers, and once more when the service has
	// answered or the locks are lost. (There is no warning of the end of a MaxHold: see
	// Grant.ValidUntil.) Calls come one at a time, in order, on another goroutine. The
	// function may call anything in this package, and may block, which delays only the next
	// call. It is not called because of Close, and a call may still be running when Close
	// returns.
	OnWarning func(Warning)
	// WarnBefore is how long before the loss OnWarning is called. 0 is a third of the TTL
	// without the margin: 3 s of 10 s. It must be less than about half of the TTL: a
	// renewal that is only late must not cause a warning.
	WarnBefore time.Duration
	// Require is what the application needs of the backend; the zero value needs nothing.
	// If the backend lacks any of it, there is no client, and the error names what is
	// missing. So a program that relies on fencing tokens, say, cannot run without them
	// because of a wrong URL.
	Require Capabilities
	// Logger logs the start and end of sessions, and lost grants. nil logs nothing. Its handler
	// is called on another goroutine, in order, and may block: then lines are dropped and counted.
	// Close waits for the last lines, for a second at most.
	Logger *slog.Logger

	// now is the clock of beliefs; nil is the system's. It must be monotonic, and should
	// not stop while the machine sleeps.
	now func() time.Duration
}

// validate returns all errors in the options.
func (o *Options) validate() error {
	var wrong []error
	if ttl := fsm.Duration(o.TTL); o.TTL != 0 && (ttl < fsm.TTLMin || ttl > fsm.TTLMax) {
		wrong = append(wrong, fmt.Errorf("%w (%s): TTL is %v", ErrInvalid, fsm.LimitTTL, o.TTL))
	}
	ttl := o.TTL
	if ttl == 0 {
		ttl = DefaultTTL
	}
	if most := warnMost(ttl); o.WarnBefore < 0 || o.WarnBefore > 0 && o.WarnBefore > most {
		wrong = append(wrong, fmt.Errorf("%w: WarnBefore is %v; with a TTL of %v it must be 0 to %v", ErrInvalid, o.WarnBefore, ttl, most))
	}
	if o.WarnBefore != 0 && o.OnWarning == nil {
		wrong = append(wrong, fmt.Errorf("%w: WarnBefore is set, but OnWarning is not", ErrInvalid))
	}
	if !fsm.ValidText(o.Label, fsm.LabelSizeMax) {
		wrong = append(wrong, fmt.Errorf("%w (%s)", ErrInvalid, fsm.LimitLabel))
	}
	return errors.Join(wrong...)
}

// withDefaults replaces zero values by the defaults.
func (o Options) withDefaults() Options {
	if o.TTL == 0 {
		o.TTL = DefaultTTL
	}
	if o.Label == "" {
		o.Label = defaultLabel()
	}
	o.Logger = logqueue.New(o.Logger)
	if o.now == nil {
		o.now = clock.System()
	}
	return o
}

func defaultLabel() string {
	if len(os.Args) == 0 {
		return LabelFor("unknown")
	}
	return LabelFor(os.Args[0])
}

// LabelFor is the label of a client in this process that locks for another program: host/pid/program, shortened to the maximal size.
func LabelFor(program string) string {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return cutLabel(host + "/" + strconv.Itoa(os.Getpid()) + "/" + filepath.Base(program))
}

func cutLabel(label string) string {
	label = strings.ReplaceAll(label, "\x00", "")
	label = label[:min(len(label), fsm.LabelSizeMax)]
	return strings.ToValidUTF8(label, "") // a rune may have been cut
}
