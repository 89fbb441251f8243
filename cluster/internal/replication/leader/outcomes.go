package leader

import "github.com/lockd-io/lockd/fsm/api"

// noteOrigin records which node forwarded a session's latest command, so that the session's events
// go to that node. The mapping is in memory only; a new leader relearns it.
func (p *Proposer) noteOrigin(id api.SessionID, at origin) {
	switch {
	case id == 0:
	case at == nil:
		delete(p.sessionOrigins, id)
	case p.sessionOrigins[id] != at:
		p.sessionOrigins[id] = at
	}
}

// returnOutcomes sends each outcome to the node that awaits it. Package machine delivers local
// outcomes when it applies the entry.
func (p *Proposer) returnOutcomes(at api.Index, outcomes []api.Outcome, items []item) {
	var last origin
	for i := range outcomes {
		o := &outcomes[i]
		to, sum := p.destination(o, items)
		if to == nil {
			continue
		}
		if to != last && last != nil {
			last.Flush()
		}
		last = to
		if !to.Return(o, sum, at) && o.Kind != api.OutcomeResponse {
			delete(p.sessionOrigins, o.Key.Session)
		}
	}
	if last != nil {
		last.Flush()
	}
}

func (p *Proposer) destination(o *api.Outcome, items []item) (to origin, sum uint32) {
	if o.Kind == api.OutcomeResponse {
		return items[o.Pos].origin, items[o.Pos].sum
	}
	to = p.sessionOrigins[o.Key.Session]
	if o.Kind == api.OutcomeEnded {
		delete(p.sessionOrigins, o.Key.Session)
	}
	return to, 0
}
