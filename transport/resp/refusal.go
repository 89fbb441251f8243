package resp

import (
	"log/slog"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A refusal is the error for a request that Redis would execute, and lockd does not: see
// data.IsRefusal. A step returns it as its error, never as its reply, which discards the whole
// script or transaction. Some clients swallow errors, so the node logs it too.

// fail replies with an error that ends the call without effect.
func (x *call) fail(text string) {
	x.failure = data.Error(text)
	x.reply.fail(text)
}

// finish sends the call's reply. Only now is a refusal final: an attempt on stale keys runs again.
func (x *call) finish() {
	if x.failure.IsRefusal() {
		x.conn.server.refusalLog.add(x)
	}
	x.conn.send(x.slot, x.bytes)
}

// A refusalLog logs each identity's distinct refusals once per refusalLogInterval, within the
// limits on lines.
type refusalLog struct {
	logger *slog.Logger

	mu      sync.Mutex // guards the fields below
	began   time.Time  // the start of the current interval
	logged  map[loggedRefusal]bool
	lines   map[string]int // in this interval, by identity
	omitted int            // refusals since the last line
}

type loggedRefusal struct{ identity, script, reason string }

func (l *refusalLog) add(x *call) {
	reason := withoutValues(x.failure)
	omitted, ok := l.admit(loggedRefusal{x.identity(), x.failedScript, reason})
	if !ok {
		return
	}
	fields := []any{"identity", x.identity(), "reason", reason}
	if name := strings.ToLower(x.args[0]); x.conn.server.commands[name].arity != 0 {
		fields = append(fields, "command", name)
	}
	if x.failedScript != "" {
		fields = append(fields, "sha", x.failedScript)
	}
	if omitted > 0 {
		fields = append(fields, "omitted", omitted)
	}
	l.logger.Warn("refused a Redis client's request", fields...)
}

// admit reports whether to log a refusal, and if so, how many were omitted before it.
func (l *refusalLog) admit(r loggedRefusal) (omitted int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.began) >= refusalLogInterval {
		l.began = now
		l.logged = make(map[loggedRefusal]bool)
		l.lines = make(map[string]int)
	}
	if l.logged[r] || len(l.logged) == refusalLinesMax || l.lines[r.identity] == identityRefusalLinesMax {
		l.omitted++
		return 0, false
	}
	l.logged[r] = true
	l.lines[r.identity]++
	omitted, l.omitted = l.omitted, 0
	return omitted, true
}

var (
	quoted       = regexp.MustCompile(`(?s)\B['"].*['"]\B`)
	namesCommand = regexp.MustCompile(`^LOCKD unknown (sub)?command '[A-Za-z_.]{1,24}'[^']*$`)
)

// withoutValues removes what a refusal quotes from its request, except for a command's name.
func withoutValues(refusal data.Error) string {
	reason := string(refusal)
	if !namesCommand.MatchString(reason) {
		reason = quoted.ReplaceAllString(reason, "'...'")
	}
	return reason[:min(len(reason), refusalReasonSizeMax)]
}

// unknownCommand returns the error for a command that lockd lacks. Redisson tries WAITAOF and
// EVALSHA_RO, and does without them only if the error begins as an older Redis's does.
func unknownCommand(name string) string {
	if strings.EqualFold(name, "waitaof") || strings.EqualFold(name, "evalsha_ro") {
		return "ERR unknown command '" + name + "'"
	}
	return string(data.UnknownCommand(name))
}
