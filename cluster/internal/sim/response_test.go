package sim

import "github.com/lockd-io/lockd/fsm/api"

// receiveSession handles the response to an open or an attach.
func (p *process) receiveSession(o *api.Outcome) {
	r := &o.Result
	if uint64(o.Key.Session) != p.nonce.Hi { // an attach; its nonce has the number of the renewal
		if sent, asked := p.renewalSent[o.Key.Seq]; asked && p.active() && p.accepted(r) {
			p.lease.Credit(sent, r)
		}
		return
	}
	if len(p.outstanding) == 0 || p.active() || !p.accepted(r) {
		return
	}
	first := p.outstanding[0]
	p.outstanding = nil
	p.session = r.Session
	p.lease.Credit(first.firstSent, r)
}

// receiveResponse handles the response to a numbered command.
func (p *process) receiveResponse(o *api.Outcome) {
	sent := p.takeOutstanding(o.Key.Seq)
	if sent == nil {
		return
	}
	r := &o.Result
	if !p.accepted(r) {
		return
	}
	c := &sent.command
	p.lease.Credit(sent.firstSent, r)
	if c.Op == api.OpWrite {
		if result := *r; sent.answered != nil {
			p.sim.send(func() { sent.answered(&result) })
		}
		return
	}
	switch c.Op {
	case api.OpAcquire:
		if r.Status != api.StatusQueued {
			p.acquireEnded(c.Seq, r)
		}
	case api.OpExtend:
		for _, a := range p.acquires {
			if a.grant == c.Grant && r.Status == api.StatusOK {
				a.until = max(a.until, r.Until)
			}
		}
	case api.OpAbandon:
		for _, a := range p.acquires {
			if a.command.Seq == c.Target {
				a.done, a.abandoned = true, false
			}
		}
	case api.OpClose:
		p.stop(r.Status)
	default:
	}
}

// acquireEnded records the result of an acquire, once. If the acquire was abandoned, only the
// response to the abandon counts. But a grant on behalf of another session is released as well: the
// state machine finds it only by the response and the event, and a renewal that acknowledges them
// may arrive before the abandon.
func (p *process) acquireEnded(seq api.Seq, r *api.Result) {
	a := p.pickAcquire(func(a *acquire) bool { return a.command.Seq == seq })
	if a == nil {
		return
	}
	if a.abandoned && a.command.Behalf != api.BehalfSelf && r.Status == api.StatusOK && a.released != r.Grant {
		a.released = r.Grant
		p.releaseGrant(a, r.Grant)
	}
	if a.done || a.abandoned || a.grant != 0 {
		return
	}
	switch r.Status {
	case api.StatusOK:
		a.grant = r.Grant
		a.until = r.Until
		a.done = p.lost[r.Grant]
		p.knownGrants[r.Grant] = true
		if p.believes(a) {
			p.sim.useToken(a.command.Specs[0], r.Token)
		}
		p.deliverGrant(a, r)
	case api.StatusBusy, api.StatusTimeout, api.StatusDeadlock, api.StatusModeConflict, api.StatusBadBeneficiary:
		a.done = true
	case api.StatusNotHeld: // a delayed duplicate; historyChecker checks that it is one
		a.done = true
		if from := a.httpClient; from != nil {
			p.sim.send(func() { p.sim.httpClients[from.id].receiveOver(from.key) })
		}
	default:
		p.sim.fail("p%d#%d: %v", p.id, seq, r.Status)
	}
}
