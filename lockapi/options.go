package lockapi

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/capability"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// DefaultTTL is 10 seconds, which outlasts a leader election.
const DefaultTTL time.Duration = backend.DefaultTTL

// Options configure a Client. The zero value is ready to use.
//
// The client never calls your code on a path that its safety depends on: a callback or a logger
// that blocks delays neither renewals nor the cancellation of a grant's context.
type Options struct {
	// TTL is how long after the last renewal the service releases this client's locks: 500 ms to
	// 24 h, or 0 for DefaultTTL. Below about 4 s, a leader election can cost grants. The client
	// considers its grants lost earlier, by a safety margin of TTL/10 and at least 200 ms. local://
	// uses the TTL only to pass over a paused waiter: see capability.Set.Expiry.
	TTL time.Duration

	// Label identifies this client in listings: at most 128 bytes of UTF-8. The default is
	// host/pid/program.
	Label string

	// Require lists what the application needs from the backend. If anything is missing, Open and
	// New fail and name it. A wrong URL therefore cannot make a program that relies on fencing
	// tokens run without them.
	//
	// Values and Detach are missing too where they would be refused as not kept: in a fleet without
	// a DataDir or Ephemeral, and in a local:// directory without ephemeral=true. Open does not
	// contact a remote cluster, so a client outside a fleet learns of that only from its calls.
	Require capability.Set

	// WaitInDeadlocks disables ErrDeadlock: an acquire that completes a cycle waits until its
	// context, or another acquire's in the cycle, ends.
	WaitInDeadlocks bool

	// BackgroundRelease makes Release and Do return as soon as the grant has ended locally and its
	// release is on its way, so that a lock costs one round trip instead of two. Two things change:
	//
	//   - They do not report a forced release that the client has not learned of yet. It is logged,
	//     and passed to OnReport. They still report an expired lease or max hold.
	//   - Another client can find the lock held just after they have returned. If the process exits
	//     without Close, the lock can stay held for a TTL.
	//
	// This client never sees its own pending release: Acquire queues behind it, and TryAcquire,
	// upgrades and reads of that lock wait for it. If their context ends first, the error matches
	// ErrUnavailable. Close waits for pending releases, for at most a TTL.
	//
	// A release still waits for its response if 256 are pending, or if its grant is a job's run,
	// has a reentrant owner (as in an election), or has an unfinished acquire nested in it. On
	// local://, where a release takes microseconds, the option has no effect.
	BackgroundRelease bool

	// OnWarning, if set, is called when the client will lose all its grants within WarnBefore
	// unless the service responds, and again when the service has responded or the grants are lost.
	// The end of a max hold causes no warning (see Grant.ValidUntil), and neither does Close.
	//
	// Calls are made in order, one at a time, on another goroutine. The function may use this
	// package and may block, which delays only later warnings. A call might still be running when
	// Close returns.
	//
	// Experimental: it can change or be removed in a minor release.
	OnWarning func(Warning)

	// WarnBefore is how long before the loss OnWarning is called. It must be less than about half
	// the TTL, so that a renewal that is merely late causes no warning. The default is a third of
	// the TTL less the safety margin: 3 s for a TTL of 10 s.
	//
	// Experimental: it can change or be removed in a minor release.
	WarnBefore time.Duration

	// OnReport, if set, is called once for each acquire, with its wait and its outcome, and once
	// for each lost grant. It gets the acquire's context, so it can add to the caller's trace.
	// Calls can be concurrent. Module github.com/lockd-io/lockd/lockapi/otellockd has such a
	// function for OpenTelemetry.
	//
	// An acquire calls it just before returning, so it delays only that acquire (and Close, which
	// waits for AcquireAsync). A loss is reported on another goroutine, possibly after Release or
	// Close has returned, with a context that is never canceled. Upgrades and downgrades do
	// not count as acquires, but the loss of their grants is reported.
	OnReport func(context.Context, Report)

	// Logger receives the start and end of sessions, lost grants, and a cluster's outages: within
	// two seconds, a warning says that no node responds, at which address, and the likely cause.
	// Others warn before the client's certificate expires, and of a backend's Caveat. If Logger is
	// nil, these three go to slog.Default, as do the errors of jobs, of background releases and of
	// an unfinished Close, the refusals that the client keeps retrying, and the lost locks that the
	// program does not release (see Grant). To log nothing, use slog.New(slog.DiscardHandler).
	//
	// Except for Enabled, its handler is called on another goroutine and may block: up to 1,024
	// records wait for it, and further ones are dropped and counted. Close waits at most a second
	// for the last records.
	Logger *slog.Logger
}

func (o *Options) config() session.Config {
	c := session.Config{
		TTL: o.TTL, Label: o.Label, Require: o.Require,
		WaitInDeadlocks: o.WaitInDeadlocks, WarnBefore: o.WarnBefore, Logger: o.Logger,
		OutageLogger: cmp.Or(o.Logger, slog.Default()), NewGrant: newGrant,
		OnReport: engineHook(o.OnReport), BackgroundRelease: o.BackgroundRelease,
		Within: backend.ParseChain(os.Getenv(session.WithinVariable)),
	}
	if notify := o.OnWarning; notify != nil {
		c.OnWarning = func(w session.Warning) {
			notify(Warning{WarningKind(w.Kind), publicGrants(w.Grants), w.Until, w.Cause})
		}
	}
	return c
}

// A Warning notifies an application that it might soon lose its locks, so that it can finish its
// work, stop accepting more, or hand it off. See Options.OnWarning.
//
// Experimental: it can change or be removed in a minor release.
type Warning struct {
	Kind   WarningKind
	Grants []*Grant  // the grants that are held; for WarnLost, those that were lost
	Until  time.Time // WarnEndangered only: when the grants are lost unless the service responds
	Cause  error     // WarnLost only: why the grants were lost; matches ErrLost
}

// WarningKind is the kind of a Warning.
//
// Experimental: it can change or be removed in a minor release.
type WarningKind string

// Every WarnEndangered is followed by WarnAverted or WarnLost, unless the client is closed first.
//
// Experimental: it can change or be removed in a minor release.
const (
	WarnEndangered WarningKind = session.WarnEndangered // all grants end within Options.WarnBefore
	WarnAverted    WarningKind = session.WarnAverted    // the service responded, or nothing is held
	WarnLost       WarningKind = session.WarnLost       // the lease expired, or the session ended
)
