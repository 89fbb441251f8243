// Package contain keeps a panic in per-connection code from crashing the process, which would drop
// every other client's connection. Such a panic is a bug, but one client must not be able to
// exploit it against the rest.
//
// Every goroutine that serves a connection starts with a deferred call:
//
//	go func() {
//		defer panics.Contain("HTTP", func() { _ = conn.Close() })
//		serve(conn)
//	}()
//
// So does every callback that a node's goroutine runs for a connection, such as a response handler.
// A test in test/rules checks every go statement in the protocol packages.
//
// Panics in the state machine are not contained: they can leave its state half updated, so the node
// must stop.
package contain

import (
	"fmt"
	"log/slog"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// reportInterval is the minimum time between two logged panics. A client might trigger
	// thousands per second.
	reportInterval = time.Minute
	// valueSizeMax truncates a logged panic value, which might contain client input.
	valueSizeMax = 500
)

// Panics counts and logs the panics that it contains. All methods are safe for concurrent use.
type Panics struct {
	log   *slog.Logger
	total atomic.Uint64

	mu       sync.Mutex // guards the fields below; never held while the logger is called
	reported time.Time
	silent   int // panics not logged since then
}

// New returns a Panics that logs to log, which must not block. A nil logger logs nothing.
func New(log *slog.Logger) *Panics {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Panics{log: log}
}

// Total returns the number of panics so far.
func (p *Panics) Total() uint64 { return p.total.Load() }

// Contain must be deferred directly. If the deferring function panics, Contain recovers, logs the
// panic with the protocol's name, and calls end, if not nil, to close the connection. end must not
// take locks that the function might hold.
func (p *Panics) Contain(protocol string, end func()) {
	thrown := recover()
	if thrown == nil {
		return
	}
	p.total.Add(1)
	if silent, due := p.due(); due {
		value := fmt.Sprint(thrown)
		p.log.Error("a panic ended a connection: please report this bug", "protocol", protocol, "panic",
			value[:min(len(value), valueSizeMax)],
			"others_since_last_report", silent, "stack", string(debug.Stack()))
	}
	if end != nil {
		end()
	}
}

// due reports whether to log a panic now, and how many were suppressed since the last report.
func (p *Panics) due() (silent int, due bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.reported.IsZero() || now.Sub(p.reported) >= reportInterval {
		silent = p.silent
		p.silent = 0
		p.reported = now
		return silent, true
	}
	p.silent++
	return 0, false
}
