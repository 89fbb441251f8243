package autopilot

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// The Pilot decides what the data directory's record says, apart from the node's admission. So the
// simulation runs these decisions too. After an error from any function here, the node has stopped.

// load fills in the fields that come from the data directory.
func (c *Config) load(r *datadir.Record) {
	c.Self = r.Ref
	//fault:restart-forgets-sighting skip
	c.Seen = r.Seen.Cluster
	c.Retired, c.Last = r.Previous, r.Last
	//fault:restart-forgets-membership skip
	c.Resumed = r.Cluster.Known()
	//fault:restart-forgets-wait skip
	c.Awaited = r.Awaited
	c.Endings = r.Endings
	//fault:restart-forgets-established skip
	c.Established = r.Established
}

// save carries out the decisions that change the data directory.
func (p *Pilot) save(ctx context.Context, d *decisions) error {
	if d.retire {
		return p.giveUp(d.retirement)
	}
	if err := p.checkMove(ctx); err != nil {
		return err
	}
	saved := p.node.Record()
	next := saved
	d.store(&next)
	if !next.Equal(saved) {
		if err := p.node.Amend(d.store); err != nil {
			return err
		}
	}
	if d.form {
		return p.form(d)
	}
	return nil
}

// store updates what a restart must not forget.
func (d *decisions) store(r *datadir.Record) {
	r.Previous, r.Endings = d.previous, d.endings
	r.Established, r.Last = d.established, cmp.Or(d.cluster, r.Last)
	// The wait shrinks in every round, which is not worth a write.
	if next := d.awaiting; next.Cluster != r.Awaited.Cluster || next.Lost != r.Awaited.Lost ||
		(next.Quiet > 0) != (r.Awaited.Quiet > 0) || next.Quiet > r.Awaited.Quiet {
		r.Awaited, r.Waivable = next, 0
	}
	if !r.Cluster.Known() {
		r.Seen = datadir.Sighting{Cluster: d.cluster}
	}
}

// form creates a cluster with this node as its only voter, unless it has just been admitted to one.
func (p *Pilot) form(d *decisions) error {
	defer p.Wake()
	restores := d.previous.Kept().Exists()
	if d.ended.Lost && !restores && !d.awaitBackup {
		p.options.Alarm("no replica has the lost cluster's log: "+withoutLog, "cluster", d.ended.Cluster.String())
	}
	return p.node.Amend(func(r *datadir.Record) {
		//fault:admitted-node-forms true
		if !r.Cluster.Known() {
			r.Cluster = p.options.newClusterID(p.options.clock()).After(d.ended.Cluster)
			r.AwaitBackup = restores || d.awaitBackup
			r.InitialMembers = []datadir.InitialMember{{Ref: r.Ref, Address: p.options.Address, Level: d.level}}
		}
	})
}

// giveUp makes the next start a new, empty node. Only the first call has an effect.
func (p *Pilot) giveUp(why member.Retirement) error {
	return p.node.Amend(func(r *datadir.Record) { r.Retired = cmp.Or(r.Retired, &why) })
}

// Removed restarts the node as a new one, because its leader has said that it is no member.
func (p *Pilot) Removed() {
	if p.giveUp(member.Retirement{Ending: member.Ending{Cluster: p.node.Record().Cluster}}) == nil {
		p.node.Restart()
	}
}

// checkMove carries out State.CheckMove.
func (p *Pilot) checkMove(ctx context.Context) error {
	var resume bool
	var setAside error
	p.with(func(s *State) { resume, setAside = s.CheckMove() })
	old := p.node.Record().Address
	//fault:unlisted-original-is-missed false
	//fault:moved-directory-unchecked false
	if resume && p.findsOriginal(ctx, old) {
		setAside = fmt.Errorf("it is a copy: the original still runs at %s", old)
	}
	if setAside != nil {
		p.node.SetAside(setAside)
		return setAside
	}
	//fault:interrupted-call-confirms-move ctx.Err() != nil -> false
	if !resume || ctx.Err() != nil { // an interrupted call proves nothing
		return ctx.Err()
	}
	if err := p.node.Amend(func(r *datadir.Record) { r.Address = p.options.Address }); err != nil {
		return err
	}
	p.options.Logger.Info("resuming the data directory at a new address", "from", old, "to", p.options.Address)
	p.with(func(s *State) { s.Unconfirmed = false })
	return p.node.Resume()
}

// findsOriginal reports whether a process with the same directory runs at an address, which
// discovery might not list.
func (p *Pilot) findsOriginal(ctx context.Context, address string) bool {
	ctx, cancel := context.WithTimeout(ctx, member.QueryTimeout(p.options.HeartbeatTimeout))
	defer cancel()
	conn, err := p.options.Dial(ctx, address)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, transport.ErrCopy)
}
