package resp

import (
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/script"
)

// A speculation is a script's run ahead of its turn.
type speculation struct {
	*attempt
	result any
	err    error
}

// runAhead runs the scripts among some commands on the round's present keys, unless an earlier
// command declares one of their keys. It returns their results and their CPU time. They share one
// exchange with the worker, which costs more than a lock script does.
func (r *round) runAhead(commands []*entry) (ahead map[*entry]*speculation, took time.Duration) {
	if !slices.ContainsFunc(commands[1:], func(m *entry) bool { return m.lua != nil }) {
		return nil, 0
	}
	var scripts script.Batch
	ahead = make(map[*entry]*speculation)
	declared := make(map[string]bool)
	for _, m := range commands {
		if m.lua != nil && !slices.ContainsFunc(m.names, func(name string) bool { return declared[name] }) {
			a := r.newAttempt(m, workMax)
			if m.conn.server.scripts.Start(m.ctx, &scripts, m.lua, &a.tx, a.peek) {
				ahead[m] = &speculation{attempt: a}
			}
		}
		for _, name := range m.names {
			declared[name] = true
		}
	}
	scripts.Close()
	for _, m := range commands { // even those that the round will not take, or their time would be free
		if s := ahead[m]; s != nil {
			s.result, s.err = s.execute(m)
			took += s.took()
		}
	}
	return ahead, took
}

// isValid reports whether the script would have the same result now, in its turn. It ran after the
// round's first n commands.
func (s *speculation) isValid(n int, overtaken bool) bool {
	switch {
	case s.lists > 0, s.err != nil && !errors.Is(s.err, script.ErrQueued):
		return false
	//fault:time-runs-backward false
	case s.tx.ReadClock && overtaken:
		return false
	}
	//fault:script-misses-earlier-write true
	return !slices.ContainsFunc(s.keys, func(k seenKey) bool { return s.round.find(k.name).changedBy > n })
}
