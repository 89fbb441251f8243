package leader

import "github.com/lockd-io/lockd/fsm"

// noteOrigin notes through which node a session last sent a command. Events of the session are
// returned to that node. This is kept in memory only; a new leader learns it again.
func (p *Proposer) noteOrigin(id fsm.SessionID, at origin) {
	switch {
	case id == 0:
	case at == nil:
		delete(p.sessionOrigins, id)
	case p.sessionOrigins[id] != at:
		p.sessionOrigins[id] = at
	}
}

// returnOutcomes sends each outcome to the node that waits for it. Outcomes for this node are
// not among them: package machine delivers those when it applies the entry.
func (p *Proposer) returnOutcomes(at fsm.Index, outcomes []fsm.Outcome, items []item) {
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
		if !to.Return(o, sum, at) && o.Kind != fsm.OutcomeResponse {
			delete(p.sessionOrigins, o.Key.Session)
		}
	}
	if last != nil {
		last.Flush()
	}
}

func (p *Proposer) destination(o *fsm.Outcome, items []item) (to origin, sum uint32) {
	if o.Kind == fsm.OutcomeResponse {
		return items[o.Pos].origin, items[o.Pos].sum
	}
	to = p.sessionOrigins[o.Key.Session]
	if o.Kind == fsm.OutcomeEnded {
		delete(p.sessionOrigins, o.Key.Session)
	}
	return to, 0
}
