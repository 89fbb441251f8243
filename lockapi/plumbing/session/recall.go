package session

import "github.com/lockd-io/lockd/fsm/api"

// Wanted returns a channel that is closed when the grant is recalled. A grant accepts recalls only
// from the first call on, so that the others cost no event.
func (g *Grant) Wanted() <-chan struct{} {
	s := g.session
	s.mu.Lock()
	defer s.unlock()
	if g.wanted == nil {
		g.wanted = make(chan struct{})
		g.acceptRecalls()
	}
	return g.wanted
}

// acceptRecalls subscribes in the background, if the program is waiting for a recall. The response
// reports one that has happened already. mu must be held.
func (g *Grant) acceptRecalls() {
	s := g.session
	if g.wanted == nil || g.isRecalled() || !g.state.isLive() || !s.client.capabilities.Recalls {
		return
	}
	s.spawn(func() {
		_ = g.awaitDecided(s.ctx)
		r, err := s.complete(&api.Command{Op: api.OpKeep, Grant: g.id}, 0)
		if err == nil && r.Status == api.StatusOK && r.WasRecalled() {
			s.mu.Lock()
			defer s.unlock()
			g.notifyWanted()
		}
	})
}

// handleRecall handles a recall. A converted grant can get one before it arrives, or before the
// program calls Wanted: acceptRecalls then learns of it. mu must be held.
func (s *Session) handleRecall(o *api.Outcome) {
	//fault:recall-ignored false
	if g := s.grants[o.Result.Grant]; g != nil && g.wanted != nil {
		g.notifyWanted()
	}
}

// notifyWanted closes the channel that Wanted has returned, once. mu must be held.
func (g *Grant) notifyWanted() {
	if !g.isRecalled() {
		close(g.wanted)
	}
}

func (g *Grant) isRecalled() bool {
	select {
	case <-g.wanted:
		return true
	default:
		return false
	}
}
