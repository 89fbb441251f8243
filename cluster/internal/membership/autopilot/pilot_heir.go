package autopilot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
)

// A backup travels on a fleet stream of its own. The dialer sends a report with an Offer. The
// acceptor closes the stream, or replies with its report. The dialer then sends the backup's bytes,
// and the acceptor a second report once they are durable.

const (
	// backupSizeMax bounds the memory that a backup takes in the program that hosts a replica. It
	// holds about a million stored values of 100 bytes.
	backupSizeMax = 128 << 20
	// handOverTimeout bounds one transfer. It fits in the time that a replica has to leave.
	handOverTimeout = 15 * time.Second
)

// A Disk is the part of a Node that deals with copies of the data directory and of its state.
type Disk interface {
	// Confirm lets an unconfirmed node take part in Raft. After an error, the node has stopped.
	Confirm() error
	// SetAside stops the node, whose next start sets the whole directory aside.
	SetAside(why error)

	// Backup returns what the node has of a cluster, including entries that it has not applied.
	Backup(member.ClusterID) ([]byte, error)
	// Inherit verifies a backup and stores it durably, with its record for Config.Retired.
	Inherit(record member.Retirement, backup []byte) error
	// Disinherit gives up that backup, or a retired log. After an error, the node has stopped.
	Disinherit() error
}

var errDeclined = errors.New("the replica has declined")

// bequeath hands a backup to an heir with send, and records the result.
func (p *Pilot) bequeath(heir string, offer Offer, send func(Offer, []byte) error) {
	backup, err := p.node.Backup(offer.Cluster)
	if offer.Size = len(backup); offer.Size > backupSizeMax {
		err = fmt.Errorf("the backup has %d bytes, and the limit is %d", offer.Size, backupSizeMax)
	}
	if err != nil {
		p.options.Alarm("cannot hand the cluster's stored values and jobs to another replica: keep this replica "+
			"until the fleet has recovered", "cluster", offer.Cluster.String(), "error", err)
		p.with(func(s *State) { s.Bequeathed(heir, false, deadAfter) })
		return
	}
	err = send(offer, backup)
	p.with(func(s *State) { s.Bequeathed(heir, err == nil, 1) })
	if err != nil {
		p.options.Logger.Info("a replica has not taken a backup", "heir", heir, "why", err)
		return
	}
	p.options.Logger.Info("handed a backup to a replica that is staying", "heir", heir, "bytes", offer.Size)
	p.Wake()
}

func (p *Pilot) backupSender(ctx context.Context, heir string) func(Offer, []byte) error {
	return func(offer Offer, backup []byte) error { return p.sendBackup(ctx, heir, offer, backup) }
}

// sendBackup is the dialer's side of a transfer.
func (p *Pilot) sendBackup(ctx context.Context, heir string, offer Offer, backup []byte) error {
	ctx, cancel := context.WithTimeout(ctx, handOverTimeout)
	defer cancel()
	dialing, dialed := context.WithTimeout(ctx, callTimeout)
	defer dialed()
	conn, err := p.links.dial(dialing, heir)
	if err != nil {
		return err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
	defer stop()
	s, own := newStream(conn), p.outgoing(heir)
	own.Offer = &offer
	if err := s.send(&own); err != nil {
		return err
	}
	if _, err := s.receive(); err != nil {
		return fmt.Errorf("%w: %w", errDeclined, err)
	}
	if _, err := conn.Write(backup); err != nil {
		return err
	}
	reply, err := s.receive()
	if err == nil {
		p.with(func(s *State) { s.ReceiveReply(heir, own.Uptime, reply) })
	}
	return err
}

// serveBackup is the acceptor's side of a transfer.
func (p *Pilot) serveBackup(s *stream, r Report) {
	own := p.incoming(r)
	stored := p.inherit(r, func() ([]byte, error) {
		if err := errors.Join(s.conn.SetDeadline(time.Now().Add(handOverTimeout)), s.send(&own)); err != nil {
			return nil, err
		}
		data := make([]byte, 1+r.Offer.Size) // the decoder has not consumed the report's newline
		_, err := io.ReadFull(io.MultiReader(s.decoder.Buffered(), s.conn), data)
		return data[1:], err
	})
	if stored {
		_ = s.send(new(p.outgoing(""))) // otherwise the dialer learns it from its next call
	}
}

// inherit receives and stores the backup that a report offers, and reports whether it has.
func (p *Pilot) inherit(from Report, receive func() ([]byte, error)) (stored bool) {
	if !p.inheriting.TryLock() {
		return false
	}
	defer p.inheriting.Unlock()
	var record member.Retirement
	accepts := func() (ok bool) {
		p.with(func(s *State) { record, ok = s.Accepts(*from.Offer) })
		return ok
	}
	if !accepts() {
		return false
	}
	backup, err := receive()
	if err != nil || !accepts() {
		return false
	}
	if err := p.node.Inherit(record, backup); err != nil {
		p.options.Logger.Warn("cannot store a backup", "from", from.ID, "error", err)
		return false
	}
	p.with(func(s *State) { s.Inherit(record) })
	p.options.Logger.Info("keeping a backup of a cluster without a leader", "cluster", record.Cluster.String(),
		"from", from.ID)
	p.Wake()
	return true
}

// disinherit deletes a backup that is no longer needed.
func (p *Pilot) disinherit() error {
	if !p.inheriting.TryLock() {
		return nil
	}
	defer p.inheriting.Unlock()
	due := false
	p.with(func(s *State) { due = s.Disinherits() })
	if !due {
		return nil
	}
	return p.node.Disinherit()
}
