package cluster

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cluster/backup"
	"github.com/lockd-io/lockd/cluster/internal/disk/datadir"
	"github.com/lockd-io/lockd/cluster/internal/disk/storage"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/agent"
)

var _ admin.Operator = (*Node)(nil)

// ChangeMembers implements admin.Operator. It works on any node, leader or not.
func (n *Node) ChangeMembers(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	return n.members.Change(ctx, c, progress)
}

// Transfer transfers leadership to another voter if this node leads, which spares the cluster an
// election timeout. It returns nil once another node leads, or immediately if this node is a
// follower or the only voter. After an error this node might still be the leader.
func (n *Node) Transfer(ctx context.Context) error { return n.members.Transfer(ctx, "") }

// ForceRelease implements admin.Operator.
func (n *Node) ForceRelease(ctx context.Context, name string, of fsm.SessionID, token fsm.Token) (admin.Forced, error) {
	expires, r := n.Expiry(), fsm.Result{}
	err := n.asOperator(ctx, func(a *agent.Agent) (err error) {
		r, err = a.Force(ctx, name, of, token, expires)
		return err
	})
	switch {
	case err != nil:
		return admin.Forced{}, err
	case r.Status == fsm.StatusNotHeld:
		return admin.Forced{}, nil
	}
	return admin.Forced{Grants: int(r.Value), Token: r.Token}, backend.ErrorOf(r)
}

// SaveSnapshot implements admin.Operator.
func (n *Node) SaveSnapshot(ctx context.Context, to io.Writer) error {
	reading, done := n.members.WithQuorum(ctx)
	state, err := n.readThroughLog(reading)
	done()
	if why := context.Cause(reading); err != nil && errors.Is(why, backend.ErrRefused) {
		return why
	}
	if err != nil {
		return err
	}
	return backup.Write(to, backup.Origin{ClusterID: n.identity.ClusterID().String(), Node: n.cfg.ID, SavedAt: time.Now().UTC()}, state)
}

// SaveDataDir writes a backup from the data directory of a node that does not run. It is for the last disk of a cluster that has lost its majority, which
// Node.SaveSnapshot needs. It changes nothing there, and the directory may be a read-only copy. Entries that were committed without this node are not in it:
// the epoch that a restore is given keeps their tokens from coming again.
//
// If a part of the directory is damaged, damage says which, and the backup has everything before that. After err, what was written is useless.
func SaveDataDir(dir string, to io.Writer) (damage, err error) {
	identity, lock, err := datadir.OpenToRead(dir)
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if !identity.Cluster.Known() {
		return nil, fmt.Errorf("cluster: data directory %s: node %s was never in a cluster: there is nothing to save", dir, identity.ID)
	}
	state, damage := storage.Salvage(dir, identity)
	if state == nil {
		return nil, fmt.Errorf("cluster: data directory %s: nothing can be saved from it: %w (without any backup: lockd snapshot restore --no-backup --epoch N)", dir, damage)
	}
	return damage, backup.Write(to, backup.Origin{ClusterID: identity.Cluster.String(), Node: identity.ID, SavedAt: time.Now().UTC()}, state.View())
}

// RestoreSnapshot implements admin.Operator. It has read the whole backup before it changes anything.
func (n *Node) RestoreSnapshot(ctx context.Context, from io.Reader, o admin.Restore) (admin.Restored, error) {
	origin, old := backup.Origin{}, fsm.New()
	if !o.NoBackup {
		var err error
		if origin, old, err = backup.Read(from); err != nil {
			return admin.Restored{}, fmt.Errorf("%w: %w", backend.ErrInvalid, err)
		}
	}
	if err := checkEpoch(old.LastToken().Epoch(), o); err != nil {
		return admin.Restored{}, err
	}
	if o.LongestTTL < 0 || o.LongestTTL > quietMax {
		return admin.Restored{}, fmt.Errorf("%w: the longest TTL of a client is at most %v", backend.ErrInvalid, quietMax)
	}
	// Whoever has a backup to restore has lost a cluster, whose clients may still work. So nothing is granted from here on, also if this restore is
	// refused. If the cluster is in use, or this restore comes again, that has no effect.
	if err := n.awaitBackup(ctx); err != nil && !errors.Is(err, backend.ErrRefused) {
		return admin.Restored{}, err
	}
	commands, done := recovery(origin.ClusterID, old, o)
	if !o.ClientsStopped {
		if err := checkLasting(old, done.Quiet); err != nil {
			return admin.Restored{}, err
		}
	}
	for _, c := range commands {
		if err := n.recoverPart(ctx, c); err != nil {
			return admin.Restored{}, err
		}
	}
	n.cfg.Logger.Warn("restored a backup", "of", origin.ClusterID, "saved", origin.SavedAt, "epoch", o.Epoch, "grants nothing for", done.Quiet)
	return done, nil
}

// checkEpoch checks the new epoch against the last one of the backup.
func checkEpoch(last fsm.Epoch, o admin.Restore) error {
	switch {
	case o.NoBackup && o.Epoch > last:
		return nil // only the operator can know
	case o.NoBackup:
		return fmt.Errorf("%w: epoch %d: without a backup, give one that is greater than any that there has ever been, and at least %d", backend.ErrInvalid, o.Epoch, last+1)
	case o.Epoch <= last:
		return fmt.Errorf("%w: epoch %d: the backup has epoch %d, and the new one must be greater than any that there has ever been",
			backend.ErrInvalid, o.Epoch, last)
	case o.Epoch > last+1 && !o.SkipEpochs:
		return fmt.Errorf("%w: epoch %d: the backup has epoch %d, so the next one is %d, unless a backup of this service was restored after this one was saved; "+
			"then say so (--skip-epochs)", backend.ErrInvalid, o.Epoch, last, last+1)
	}
	return nil
}

const (
	// quietMax is the longest quiet time after a restore: the greatest TTL of a session. Clients of etcd may use leases of centuries.
	quietMax = time.Duration(fsm.TTLMax)
	// lastingListed is how many locks an error names.
	lastingListed = 10
)

// checkLasting refuses a backup with locks whose holders may believe in them for longer than a cluster can wait.
func checkLasting(old *fsm.State, quiet time.Duration) error {
	const remedy = "Stop all clients of the old cluster, then restore with --clients-stopped. Until then this cluster grants nothing"
	if list, all := old.Lasting(fsm.Duration(quietMax), lastingListed); all > 0 {
		names := make([]string, len(list))
		for i, l := range list {
			if n, ok := admin.NoteOf(&fsm.HolderView{Owner: l.Owner}); ok {
				l.Owner = n.Holder()
			}
			names[i] = fmt.Sprintf("%q by %q", l.Name, l.Owner)
		}
		if all > len(list) {
			names = append(names, fmt.Sprintf("and %d more", all-len(list)))
		}
		return fmt.Errorf("%w: clients hold locks of the backup without an expiry, or with one after more than %v, and nobody can tell them that these are over: %s. %s",
			backend.ErrRefused, quietMax, strings.Join(names, ", "), remedy)
	}
	if quiet > quietMax {
		return fmt.Errorf("%w: a lease of a client of etcd in the backup, or a lock for which somebody waited over HTTP, can last for %v, and nothing would be granted for so long. %s", backend.ErrRefused, quiet, remedy)
	}
	return nil
}

// recovery returns the commands that restore the state of a cluster. They are always the same, so that a restore which was interrupted can be
// repeated, and goes on where it was.
func recovery(cluster string, old *fsm.State, o admin.Restore) (commands []fsm.Command, done admin.Restored) {
	past := old.Past(o.Epoch)
	if !o.NoBackup {
		past = past.After(cluster)
	}
	requests, keys := backup.Keys(old)
	done = admin.Restored{Epoch: o.Epoch, Keys: keys}
	if !o.ClientsStopped {
		// Sessions may have been opened after the backup. Their TTL is usually the default.
		done.Quiet = max(time.Duration(old.LongestLease()), backend.DefaultTTL, o.LongestTTL)
	}
	requests = append(requests, old.StoredValues()...)
	content := sha256.New()
	fmt.Fprintln(content, past, done.Quiet)
	for _, body := range append(requests, "") {
		fmt.Fprintln(content, len(body), body)
		commands = append(commands, fsm.Command{Op: fsm.OpRecover, Past: &past, Body: body, MaxHold: fsm.Forever})
	}
	commands[len(requests)].MaxHold = fsm.Duration(done.Quiet)
	id := binary.BigEndian.Uint64(content.Sum(nil)) | 1
	for i := range commands {
		commands[i].Nonce = fsm.Nonce{Hi: id, Lo: uint64(i)}
	}
	return commands, done
}

// awaitBackup has the cluster grant nothing until a backup was restored. The error is ErrRefused if it is in use, or was restored before. It may be
// called again.
func (n *Node) awaitBackup(ctx context.Context) error {
	return n.recoverPart(ctx, fsm.Command{Op: fsm.OpRecover, Nonce: fsm.Nonce{Hi: backend.NewNonce().Hi | 1}, Past: new(fsm.Past), MaxHold: fsm.Forever})
}

// recoverPart sends one command of a recovery until it is answered.
func (n *Node) recoverPart(ctx context.Context, c fsm.Command) error {
	for {
		r, err := n.do(ctx, c)
		switch {
		case errors.Is(err, backend.ErrUnknown) && ctx.Err() == nil:
			continue // it has effect once
		case err != nil:
			return err
		case r.Status == fsm.StatusBusy:
			return fmt.Errorf("%w: this cluster is in use, or was restored before. A backup needs a new one, which grants nothing until then: "+
				"stop all nodes, empty their data directories, start them with --await-backup, and repeat this", backend.ErrRefused)
		case r.Status == fsm.StatusInvalid:
			return fmt.Errorf("%w: epoch %d: this cluster has had it already, or it is too great", backend.ErrInvalid, c.Past.Epoch)
		}
		return backend.ErrorOf(r)
	}
}
