package fsm

import (
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

// A grant can end before its MinHold because its client finished early or died. Its names then pass
// to an ownerless hold until the MinHold ends. All code that handles sessionless holders handles
// this hold too.

// keptUntil returns when the name can be freed if the grant ends for this reason, or 0 if nothing
// keeps it. An abandoned grant never reached its client, so its own MinHold does not count.
func (g *grant) keptUntil(why api.Status) api.Instant {
	switch why {
	case api.StatusForced:
		return 0
	case api.StatusAbandoned:
		return g.inheritedMin
	default:
		return max(g.minUntil, g.inheritedMin)
	}
}

// keepHold replaces an ended grant's hold with an ownerless one that lasts until the given time.
func (s *State) keepHold(l *lock, ended *grant, until api.Instant) {
	s.lastGrant++
	g := s.spareGrants.take()
	*g = grant{
		era: s.era, id: s.lastGrant, session: api.ReservedSession, kind: holderNobody,
		owner: "min hold of grant " + strconv.FormatUint(uint64(ended.id), 10),
		name:  ended.name, mode: ended.mode, permits: ended.permits, limit: ended.limit,
		token: s.newToken(api.ReservedSession, ended.name),
		since: ended.since,
		until: until, terms: s.terms.keep(terms{span: s.spanTo(until), identity: ended.identity}),
		timer: s.timers.add(until, timerGrant, uint64(s.lastGrant), api.ReservedSession),
	}
	s.grants.ReplaceOrInsert(g)
	l.holders.put(g)
	l.grants++
	s.wakeSemaphore(l)
	s.quotas.Add(g.identity, quota.Grants, 1)
	s.own(s.session(api.ReservedSession)).grants++
	s.movePlaceholder(g.name, ended.holder(), 0, g.holder())
	s.noteGrant(api.ChangeGranted, g, api.StatusOK)
}

// leaveMinHold passes the rest of a MinHold to another grant of the hold, and returns that grant.
func (s *State) leaveMinHold(to *grant, until api.Instant) *grant {
	if until <= to.inheritedMin {
		return to
	}
	later, changed := *to, *to.terms // to might be in a View
	changed.inheritedMin = until
	later.era, later.terms = s.era, s.terms.keep(changed)
	s.replaceGrant(&later)
	return &later
}
