package session

import (
	"github.com/lockd-io/lockd/fsm/api"
)

// orphanReleasesMax limits how many orphan releases a session has in flight.
const orphanReleasesMax = 32

// An orphanRelease ends a grant that the session holds but the application does not.
type orphanRelease struct {
	grant     api.GrantID
	expired   *Grant          // if the application has released it after its loss
	used      bool            // the application held it, so its MinHold applies
	job       *api.JobReport  // the result of its run, if any
	withdraws *pendingAcquire // the acquire that it withdraws, if any
}

// command returns the release, with the beneficiary and credentials of the original acquire.
func (d *orphanRelease) command() api.Command {
	c := api.Command{Op: api.OpRelease, Grant: d.grant, Void: !d.used, Job: d.job}
	if d.withdraws != nil && d.withdraws.cmd.Behalf != api.BehalfSelf {
		of := &d.withdraws.cmd
		c.Behalf = of.Behalf
		c.For = of.For
		c.Secret = of.Secret
		c.Proof = of.Proof
		c.Identity, c.Specs = of.Identity, of.Specs[:1]
	}
	return c
}

func (s *Session) runOrphanReleases() {
	s.mu.Lock()
	for len(s.releases) > 0 {
		d := s.releases[0]
		s.releases = s.releases[1:]
		s.unlock()
		c := d.command()
		r, over := s.complete(&c, 0)
		if d.expired != nil {
			d.expired.released(&r, over)
		}
		s.mu.Lock()
		if d.withdraws != nil {
			d.withdraws.withdrawalDone()
		}
		if d.expired != nil {
			s.expired--
			if s.expired == 0 {
				s.issueWaiting()
			}
		}
	}
	s.releasers--
	s.unlock()
}

// releaseLater releases a grant in the background, retrying until it succeeds. mu must be held.
func (s *Session) releaseLater(d orphanRelease) {
	if s.over != nil {
		return
	}
	if d.expired != nil {
		s.expired++
	}
	s.releases = append(s.releases, d)
	if s.releasers < orphanReleasesMax {
		s.releasers++
		s.spawn(s.runOrphanReleases)
	}
}
