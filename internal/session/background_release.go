package session

import "github.com/lockd-io/lockd/fsm"

// droppersMax is how many background releases of a session run at a time.
const droppersMax = 32

// A drop is a grant that the session holds and the application does not have.
type drop struct {
	grant  fsm.GrantID
	lapsed bool
	had    bool       // the application had it, so that its MinHold counts
	part   *acquiring // the acquire that it withdraws, if any
}

// command releases the grant, on behalf of whom it was acquired for, and with what proves the right to it.
func (d *drop) command() fsm.Command {
	c := fsm.Command{Op: fsm.OpRelease, Grant: d.grant, Void: !d.had}
	if d.part != nil && d.part.cmd.Behalf != fsm.BehalfSelf {
		of := &d.part.cmd
		c.Behalf, c.For, c.Secret, c.Proof = of.Behalf, of.For, of.Secret, of.Proof
		c.Identity, c.Specs = of.Identity, of.Specs[:1]
	}
	return c
}

func (s *Session) releaseDropped() {
	s.mu.Lock()
	for len(s.drops) > 0 && s.over == nil {
		d := s.drops[0]
		s.drops = s.drops[1:]
		s.unlock()
		c := d.command()
		_, _ = s.complete(&c, 0) // an error means that the session has ended
		s.mu.Lock()
		if d.part != nil {
			d.part.jobDone()
		}
		if d.lapsed {
			if s.lapsed--; s.lapsed == 0 {
				s.issueWaiting()
				s.wakeRenewals()
			}
		}
	}
	s.droppers--
	s.unlock()
}

// drop releases a grant in the background, until that is answered. mu is held.
func (s *Session) drop(d drop) {
	if s.over != nil {
		return
	}
	if d.lapsed {
		s.lapsed++
	}
	s.drops = append(s.drops, d)
	if s.droppers < droppersMax {
		s.droppers++
		s.spawn(s.releaseDropped)
	}
}
