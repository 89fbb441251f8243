package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/lease"
)

// leased reports whether the local lease on the session is valid. It is not if the clock has misrun
// since the command on which it rests, because the guarantees do not cover that.
func (p *process) leased() bool {
	return p.clock.read() < p.lease.Deadline() && p.lease.LastSent() > p.clock.misranUntil
}

// believes reports whether the process currently considers itself the grant's holder.
func (p *process) believes(a *acquire) bool {
	if a.grant == 0 || a.done || a.abandoned || a.httpClient != nil || a.forProcess != nil || !p.leased() {
		return false
	}
	if a.until != 0 {
		a.promised = p.lease.HoldDeadline(a.until, a.promised)
	}
	return a.until == 0 || p.clock.read() < a.promised
}

// deadline returns the local time until which a client without a session relies on what lasts for
// span after a request that it sent at this local time.
func deadline(sent time.Duration, span api.Duration) time.Duration {
	return sent + time.Duration(span) - lease.Margin(time.Duration(span))
}

// releaseExpired releases the grants whose local lease has expired. It runs before the process does
// anything else, so the process never relies on them again.
func (p *process) releaseExpired() {
	for _, a := range p.acquires {
		if a.grant != 0 && !a.done && a.httpClient == nil && a.forProcess == nil && !a.abandoned && !p.believes(a) {
			p.release(a)
		}
	}
}

// A believedHold is one name that a process or an HTTP client believes it holds.
type believedHold struct {
	want    api.LockSpec
	grant   api.GrantID
	session api.SessionID
	owner   string
	process int // negative for an HTTP client
}

// believedHolds returns what all processes and HTTP clients believe they hold. A process that has
// crashed counts too: the service cannot tell it from one that is partitioned.
func (sim *simulation) believedHolds() []believedHold {
	var all []believedHold
	for _, p := range sim.processes {
		for _, a := range p.acquires {
			if !p.believes(a) {
				continue
			}
			for _, want := range a.command.Specs {
				all = append(all, believedHold{want, a.grant, p.session, a.command.Owner, p.id})
			}
		}
	}
	for _, c := range sim.httpClients {
		if c.believes() {
			all = append(all, believedHold{c.want, c.grant, api.ReservedSession, c.owner, -1 - c.id})
		}
	}
	for _, b := range sim.programs {
		if b.believes() {
			all = append(all, believedHold{api.LockSpec{Name: b.name, Kind: api.KindLock, Mode: api.Exclusive},
				api.GrantID(b.token), api.ReservedSession, b.value, -1 - b.id})
		}
	}
	return all
}

// checkLocalLeaseEnded fails if the state machine ends a session or a grant before its local lease,
// whether or not another client wants the lock.
func (sim *simulation) checkLocalLeaseEnded(o *api.Outcome) {
	isLost := func(a *acquire) bool { return a.grant == o.Result.Grant }
	for _, p := range sim.processes {
		switch {
		case p.session != o.Key.Session || p.closing:
		case o.Kind == api.OutcomeEnded && p.leased():
			sim.fail("session %d has ended before p%d's local lease", p.session, p.id)
		case o.Kind == api.OutcomeLoss:
			if a := p.pickAcquire(isLost); a != nil && p.believes(a) {
				sim.fail("grant %d has ended before p%d's local lease", a.grant, p.id)
			}
		}
	}
}

// checkProcess checks all local leases after p has received something, if p considers itself a
// holder.
func (sim *simulation) checkProcess(p *process) {
	if !p.alive {
		return
	}
	for _, a := range p.acquires {
		if p.believes(a) {
			sim.checkLocalLeases()
			return
		}
	}
}

// checkLocalLeases fails if two clients consider themselves holders of conflicting locks.
func (sim *simulation) checkLocalLeases() {
	all := sim.believedHolds()
	for i, a := range all {
		taken := uint64(a.want.Permits)
		for k, b := range all {
			if i == k || a.want.Name != b.want.Name || a.grant == b.grant {
				continue
			}
			same := a.session == b.session && a.owner == b.owner
			switch {
			case a.want.Kind != b.want.Kind, a.want.Limit != b.want.Limit,
				a.want.Kind == api.KindLock && !same && (a.want.Mode != api.Shared || b.want.Mode != api.Shared):
				sim.fail("two believe they hold locks that exclude each other: %+v and %+v", a, b)
			}
			taken += uint64(b.want.Permits)
		}
		if taken > uint64(a.want.Limit) {
			sim.fail("%q: processes believe they hold %d permits of %d", a.want.Name, taken, a.want.Limit)
		}
	}
}

// A fence holds the highest tokens that were used for a name.
type fence struct{ writer, any api.Token }

// useToken fails if a hold begins with a lower token than an earlier one that it conflicts with. A
// re-entry has the same token.
func (sim *simulation) useToken(want api.LockSpec, token api.Token) {
	f := sim.fences[want.Name]
	if token < f.writer || want.Mode == api.Exclusive && token < f.any {
		sim.fail("%+v is held with token %d after %+v", want, token, f)
	}
	f.any = max(f.any, token)
	if want.Mode == api.Exclusive {
		f.writer = token
	}
	sim.fences[want.Name] = f
}
