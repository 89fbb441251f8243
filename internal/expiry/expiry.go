// Package expiry decides when to warn that a certificate expires: in its last 30 days, but not
// before the last third of its lifetime, because short-lived certificates are renewed
// automatically. Nodes and clients share this rule, and the packages in clients implement it again.
package expiry

import (
	"context"
	"crypto/x509"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

const (
	day = 24 * time.Hour
	// noticeMax is how long before an expiry the warnings begin at most.
	noticeMax = 30 * day
	// Interval is how often a process checks its own certificate.
	Interval = time.Minute
)

// A Deadline is the expiry of one certificate. The zero value is never due.
type Deadline struct {
	Due   time.Time // when warnings begin
	Until time.Time
	CA    bool // the certificate is a CA's
}

// Of returns the most urgent deadline in a chain: the earliest of those that are due or, if none
// is, of all. Each certificate is judged by its own lifetime, so a CA that issues one-day
// certificates still gives 30 days of notice.
func Of(chain []*x509.Certificate, now time.Time) (urgent Deadline) {
	for i, c := range chain {
		notice := min(noticeMax, c.NotAfter.Sub(c.NotBefore)/3)
		d := Deadline{Due: c.NotAfter.Add(-notice), Until: c.NotAfter, CA: c.IsCA}
		due, other := d.Step(now) > 0, urgent.Step(now) > 0
		if i == 0 || due && !other || due == other && d.Until.Before(urgent.Until) {
			urgent = d
		}
	}
	return urgent
}

// Longest returns the chain that stays valid longest, and when it expires.
func Longest(chains [][]*x509.Certificate) (longest []*x509.Certificate, until time.Time) {
	for _, chain := range chains {
		end := chain[0].NotAfter
		for _, c := range chain {
			if c.NotAfter.Before(end) {
				end = c.NotAfter
			}
		}
		if end.After(until) {
			longest, until = chain, end
		}
	}
	return longest, until
}

// Step returns 0 until the deadline is due. It increases 7 days and 1 day before the expiry, and at
// the expiry.
func (d Deadline) Step(now time.Time) (step int) {
	if d.Until.IsZero() || now.Before(d.Due) {
		return 0
	}
	for _, left := range []time.Duration{noticeMax, 7 * day, day, 0} {
		if d.Until.Sub(now) <= left {
			step++
		}
	}
	return step
}

// A Warning is repeated only when it changes. The zero value means that nothing is due.
type Warning struct {
	Text string
	Step int // see Deadline.Step
}

// Warning describes a deadline that is due. owner is a phrase such as "this node".
func (d Deadline) Warning(owner string, now time.Time) Warning {
	step := d.Step(now)
	if step == 0 {
		return Warning{}
	}
	text := "the certificate of " + owner
	if d.CA {
		text = "the CA certificate of " + owner
	}
	at := d.Until.UTC().Format("2006-01-02 15:04:05 UTC")
	if now.Before(d.Until) {
		return Warning{text + " expires at " + at, step}
	}
	return Warning{text + " has expired (at " + at + ")", step}
}

// Watch checks once, and returns a function that keeps checking until ctx ends. Both call report
// whenever the result of check changes, with "" after a renewal.
func Watch(ctx context.Context, check func(time.Time) (text string, step int), report func(text string)) (run func()) {
	var last Warning
	poll := func() {
		if text, step := check(time.Now()); last != (Warning{text, step}) {
			last = Warning{text, step}
			report(text)
		}
	}
	poll()
	return func() {
		for wait.For(ctx, nil, Interval) {
			poll()
		}
	}
}
