package session

import "github.com/lockd-io/lockd/fsm/api"

const (
	// orphanReleasesMax limits how many orphan releases a session has in flight.
	orphanReleasesMax = 32
	// awaitedReleasesMax is the limit if an acquire waits for them: a writer for a thousand cached
	// readers, or any of the session's own after its whole cache has expired.
	awaitedReleasesMax = api.WindowSize / 2
)

// An orphanRelease ends a grant that the session holds but the application does not.
type orphanRelease struct {
	grant     api.GrantID
	expired   bool
	awaited   bool            // it was recalled, or has expired in the cache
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
	for len(s.releases) > 0 && s.over == nil {
		d := s.releases[0]
		s.releases = s.releases[1:]
		s.unlock()
		c := d.command()
		_, _ = s.complete(&c, 0) // fails only if the session has ended
		s.mu.Lock()
		if d.withdraws != nil {
			d.withdraws.jobDone()
		}
		if d.expired {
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
	if d.expired {
		s.expired++
	}
	s.releases = append(s.releases, d)
	if s.releasers < orphanReleasesMax || d.awaited && s.releasers < awaitedReleasesMax {
		s.releasers++
		s.spawn(s.runOrphanReleases)
	}
}

// hurryReleases treats all queued orphan releases as awaited. mu must be held.
func (s *Session) hurryReleases() {
	for range min(len(s.releases), awaitedReleasesMax-s.releasers) {
		s.releasers++
		s.spawn(s.runOrphanReleases)
	}
}
