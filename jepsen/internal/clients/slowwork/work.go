package main

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

const (
	readInterval = 500 * time.Millisecond
	// Reads succeed only while the service works, so counting them leaves out the outages. Work
	// takes stopReads to stop, and its lock must be free after another leakReads.
	stopReads = int((ttl + time.Second) / readInterval)
	leakReads = int(4 * ttl / readInterval)
	// retainReads is how long after the grace period the lock of any other work must still be held.
	retainReads = int(2 * time.Second / readInterval)
	// sessionLife is how long a session certainly lasts after a request was sent.
	sessionLife = int64(ttl - ttl/10)
	// hangTimeout bounds one work, with any outages.
	hangTimeout = 5 * time.Minute
)

// A work is a function that runs, or a plain hold, in the subject's process.
type work struct {
	history.Work
	*subject
	lasts time.Duration // until its client is closed, unless it loses its grant first
	// isStubborn makes it continue after a loss for longer than the grace period.
	isStubborn bool

	grant    *clientdriver.Grant
	checks   checks
	session  uint64 // of the grant; 0 if no read has shown it
	isClosed bool
}

// run runs the work to its end, which comes early if running ends.
func (w *work) run(running context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(running), hangTimeout)
	defer cancel()
	if err := w.begin(ctx); err != nil {
		return err
	}
	stopChecks := w.checks.repeat(ctx)
	if w.link != nil {
		err = w.sufferRevoke(ctx, running)
	} else {
		err = w.stopSlowly(ctx, running)
	}
	stopChecks()
	if err := errors.Join(err, w.checks.copyTo(&w.Work)); err != nil {
		return err
	}
	w.To = history.HostClock()
	isOK, err := w.grant.Release(ctx)
	if isUnexpected(err) {
		return err
	}
	w.Succeeded = isOK && w.Form == "block"
	return w.awaitFree(ctx)
}

// stopSlowly returns some time after the work was told to stop. If running ends, it closes the
// client early.
func (w *work) stopSlowly(ctx, running context.Context) error {
	for left := stopReads; left > 0; time.Sleep(readInterval) {
		if err := w.observe(ctx); err != nil {
			return err
		}
		switch {
		case w.isClosed || w.Stopped != 0:
			left--
		case running.Err() != nil || history.HostClock()-w.From > int64(w.lasts):
			if w.Form == "plain" { // a close would release it
				left = 0
				break
			}
			w.isClosed = true
			w.checks.beginClose()
			w.program.Send(clientdriver.Request{Op: "close"})
		}
	}
	if w.isStubborn && w.Failed != 0 && !w.isClosed {
		return w.overstay(ctx)
	}
	return nil
}

// overstay continues beyond the grace period: for a leader, until its lock should long be gone.
func (w *work) overstay(ctx context.Context) error {
	left := retainReads
	if w.IsLeader() {
		left = leakReads
	}
	for ; left > 0 && w.Gone == 0; time.Sleep(readInterval) {
		if err := w.observe(ctx); err != nil {
			return err
		}
		if w.Held > w.Failed+history.GracePeriod {
			left--
		}
	}
	w.Overstayed = w.IsLeader() && w.Gone == 0
	return nil
}

func (w *work) begin(ctx context.Context) (err error) {
	r := acquireOf(w.name)
	r.Work = w.Form == "block" || w.Form == "election"
	switch w.Form {
	case "election":
		r.Candidate = "candidate"
	case "job":
		r.Job = &clientdriver.Job{Name: w.name, Schedule: "0 0 * * *", TZ: "UTC", Force: true}
	}
	for w.grant == nil {
		time.Sleep(readInterval)
		w.checks.valid = history.HostClock()
		w.Expiry = w.checks.valid + sessionLife
		if w.grant, err = w.program.Acquire(ctx, r); isUnexpected(err) {
			return err
		}
	}
	w.checks.grant = w.grant
	w.From, w.Token = history.HostClock(), uint64(w.grant.Tokens[0])
	return nil
}

// observe records whether the service has the grant, and whether its session is still open.
func (w *work) observe(ctx context.Context) error {
	began := history.HostClock()
	holder, err := w.holder(ctx, w.name, w.grant)
	switch {
	case err != nil:
		return err
	case holder != nil:
		w.Held, w.session = began, holder.Session
	case w.Gone == 0:
		w.Gone = history.HostClock()
	}
	if !w.isClosed {
		err = w.probe(ctx)
	}
	err = errors.Join(err, w.checks.copyTo(&w.Work))
	if w.Stopped == 0 && (isNotified(w.grant.Stop) || isNotified(w.grant.Lost)) {
		w.Stopped, w.Lost = history.HostClock(), !w.isClosed
	}
	return err
}

// probe makes the client acquire another lock. If the grant's session holds it, that request has
// renewed the session, according to the service itself.
func (w *work) probe(ctx context.Context) error {
	name, sent := w.name+", probe", history.HostClock()
	r := acquireOf(name)
	if w.link != nil {
		r.WaitMillis = 0 // a wait would end with an event
	}
	probe, err := w.program.Acquire(ctx, r)
	if isUnexpected(err) {
		return err
	}
	if probe == nil {
		return nil
	}
	holder, err := w.holder(ctx, name, probe)
	if err != nil {
		return err
	}
	if holder != nil && w.session != 0 && holder.Session == w.session {
		w.Expiry = sent + sessionLife
	}
	if _, err := probe.Release(ctx); isUnexpected(err) {
		return err
	}
	return nil
}

func (w *work) awaitFree(ctx context.Context) error {
	for range leakReads {
		if holder, err := w.holder(ctx, w.name, w.grant); holder == nil {
			return err
		}
		time.Sleep(readInterval)
	}
	w.Leaked = true
	return nil
}

// holder returns the service's record of a grant, or nil if it has none. It waits out an outage.
func (s *subject) holder(ctx context.Context, name string, g *clientdriver.Grant) (*lockapi.Holder, error) {
	lock, err := s.observer.Inspect(ctx, name)
	for err != nil && ctx.Err() == nil {
		time.Sleep(readInterval)
		lock, err = s.observer.Inspect(ctx, name)
	}
	i := slices.IndexFunc(lock.Holders, func(h lockapi.Holder) bool { return uint64(h.Token) == uint64(g.Tokens[0]) })
	if i < 0 {
		return nil, err
	}
	return &lock.Holders[i], nil
}

func acquireOf(name string) clientdriver.Request {
	return clientdriver.Request{Locks: []clientdriver.Lock{{Name: name}}, WaitMillis: clientdriver.Forever}
}

// isUnexpected reports whether err is an error that an outage does not explain.
func isUnexpected(err error) bool {
	code := clientdriver.Code(err)
	return err != nil && code != "unavailable" && code != "lost"
}

func isNotified(notification <-chan struct{}) bool {
	select {
	case <-notification:
		return true
	default:
		return false
	}
}
