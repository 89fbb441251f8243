package sim

import (
	"time"

	"github.com/lockd-io/lockd/fsm/api"
)

// These have the same values as in package lockapi.
const (
	marginDivisor = 10
	marginMin     = 200 * time.Millisecond
	driftDivisor  = 1024
)

// A localLease is what a process can know about machine time. A command first sent at local time t,
// and applied at machine time A, was not applied before t. So what is due at machine time U does
// not happen before t + (U - A). See package lockapi.
type localLease struct {
	margin time.Duration
	known  bool
	offset time.Duration // the highest t - slow(A)
	ends   api.Instant   // the session's deadline, as far as it was acknowledged
}

func slow(i api.Instant) time.Duration { return time.Duration(i - i/driftDivisor) }

func (b *localLease) credit(sent time.Duration, at api.Instant, ttl api.Duration) {
	if offset := sent - slow(at); !b.known || offset > b.offset {
		b.known, b.offset = true, offset
	}
	b.ends = max(b.ends, at.Add(ttl))
}

func (b *localLease) until(u api.Instant) time.Duration { return b.offset + slow(u) - b.margin }

// believes reports whether the process currently considers itself the grant's holder.
func (p *process) believes(a *acquire) bool {
	now := p.localTime()
	return a.grant != 0 && !a.done && !a.abandoned && a.httpClient == nil && a.forProcess == nil && p.known &&
		now < p.until(p.ends) && (a.until == 0 || now < p.until(a.until)) &&
		(a.block == nil || now < p.until(p.cacheEnds(a)))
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

// believedHolds returns what all processes and HTTP clients believe they hold.
func (sim *simulation) believedHolds() []believedHold {
	var all []believedHold
	for _, p := range sim.processes {
		if !p.alive {
			continue
		}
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
