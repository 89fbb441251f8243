package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster/plumbing/backup"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/keyspace"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

var _ admin.Operator = internalNode{}

// ChangeMembers implements admin.Operator. It works on any node, leader or not.
func (n internalNode) ChangeMembers(ctx context.Context, c admin.MemberChange, progress func(string)) error {
	return n.members.Change(ctx, c, progress)
}

// Recover implements admin.Node.
func (n internalNode) Recover(r admin.Recovery) (admin.RecoveryPlan, error) {
	return n.lifecycle.recover(r)
}

// Transfer transfers leadership to the best-placed other voter if this node leads, which spares the
// cluster an election timeout. It returns nil once another node leads, or immediately if this node
// is a follower or the only voter. After an error this node might still be the leader.
func (n *Node) Transfer(ctx context.Context) error {
	return n.members.TransferOnRequest(ctx, "")
}

// ForceRelease implements admin.Operator.
func (n internalNode) ForceRelease(
	ctx context.Context, name string, of api.SessionID, token api.Token,
) (admin.Forced, error) {
	expires, r := n.internal().Expiry(), api.Result{}
	err := n.asOperator(ctx, func(a *agent.Agent) (err error) {
		r, err = a.Force(ctx, name, of, token, expires)
		return err
	})
	switch {
	case err != nil:
		return admin.Forced{}, err
	case r.Status == api.StatusNotHeld:
		return admin.Forced{}, nil
	}
	return admin.Forced{Grants: r.Forced(), Token: r.Token}, backend.ErrorOf(r)
}

// SaveSnapshot implements admin.Operator.
func (n internalNode) SaveSnapshot(ctx context.Context, to io.Writer) error {
	reading, done := n.members.WithQuorum(ctx)
	state, err := n.readThroughLog(reading)
	done()
	if why := context.Cause(reading); err != nil && errors.Is(why, backend.ErrRefused) {
		return why
	}
	if err != nil {
		return err
	}
	origin := backup.Origin{ClusterID: n.identity.ClusterID().String(), Node: n.cfg.ID, SavedAt: time.Now().UTC()}
	origin.BootstrapWaitMS = n.bootstrapWaitMillis()
	return backup.Write(to, origin, state)
}

// bootstrapWaitMillis returns BootstrapWait, rounded up. For fixed members, it returns 0 unless an
// operator has raised the wait: their leases are not limited to it.
func (n internalNode) bootstrapWaitMillis() int64 {
	if n.cfg.Voters == 0 && n.cfg.BootstrapWait <= backend.DefaultTTL {
		return 0
	}
	return (n.cfg.bootstrapWait() + time.Millisecond - 1).Milliseconds()
}

// RestoreSnapshot implements admin.Operator. It reads the whole backup before it restores any part.
func (n internalNode) RestoreSnapshot(ctx context.Context, from io.Reader, o admin.Restore) (admin.Restored, error) {
	if err := backup.CheckOptions(o); err != nil {
		return admin.Restored{}, err
	}
	origin, old, err := n.receiveBackup(ctx, from, o)
	if err != nil {
		return admin.Restored{}, err
	}
	current, err := n.readThroughLog(ctx)
	if err != nil {
		return admin.Restored{}, err
	}
	if current.Floor() == 0 && o.NoBackup && o.MinToken == 0 {
		return admin.Restored{}, fmt.Errorf("%w: no node has a plausible clock, so tokens would repeat: "+
			"set the clocks, or pass --min-token", backend.ErrRefused)
	}
	//fault:older-backup-shortens-the-wait false
	if origin.BootstrapWaitMS == 0 && !o.NoBackup { // the lost fleet might have relied on as long a wait
		origin.BootstrapWaitMS = n.bootstrapWaitMillis()
	}
	commands, done := backup.Recovery(origin.ClusterID, old, origin.Cover(o))
	floor := max(old.FloorAfter(current.Floor()), o.MinToken)
	for _, c := range commands {
		c.Floor = floor // only the first attempt's has an effect
		if err := n.recoverPart(ctx, c); err != nil {
			return admin.Restored{}, err
		}
	}
	restored, err := n.readThroughLog(ctx)
	if err != nil {
		return admin.Restored{}, err
	}
	done.Floor = restored.Gaps()[0].To
	done.Quiet = max(done.Quiet, (n.suspension.quietFor() + time.Second - 1).Truncate(time.Second))
	n.cfg.Logger.Warn("restored a backup", "from_cluster", origin.ClusterID, "saved", origin.SavedAt, "floor", done.Floor,
		"grace_period", done.Quiet, "holds", done.Holds)
	if len(done.WithoutExpiry) > 0 {
		n.cfg.Logger.Warn("restored holds that never expire, and might have been released since the backup: see lockd doctor",
			"locks", done.WithoutExpiry)
	}
	return done, nil
}

// receiveBackup stops an unused cluster from granting, and then reads the backup. On success, the
// cluster's feature level is at least the backup's, and stays so because it never falls.
func (n *Node) receiveBackup(
	ctx context.Context, from io.Reader, o admin.Restore,
) (origin backup.Origin, old *fsm.State, err error) {
	// A cluster that has only just been bootstrapped might not have committed these settings yet.
	record := n.identity.Record()
	if err := n.raise(ctx, record.InitialLevel()); err != nil {
		return origin, nil, err
	}
	before, err := n.readThroughLog(ctx) // this node's own state might be stale
	if err != nil {
		return origin, nil, err
	}
	// A restore implies a lost cluster whose clients may still be running, even if its backup is
	// slow to arrive or unreadable. A cluster that has been used refuses to stop.
	//fault:grants-while-reading-backup n.awaitBackup(ctx) -> backend.ErrRefused
	err = n.awaitBackup(ctx)
	stopped := err == nil
	if err != nil && !errors.Is(err, backend.ErrRefused) {
		return origin, nil, err
	}
	awaited := stopped && (record.AwaitBackup || before.Unrestored())
	if o.NoBackup {
		if awaited && !n.restoresKeptLog() {
			return origin, fsm.NewAt(api.LevelFirst), n.takeCommonLevel(ctx)
		}
		return origin, fsm.NewAt(api.LevelFirst), nil
	}
	if origin, old, err = n.readBackup(from); err == nil {
		err = n.durability.checkBackup(old, o)
	}
	if err == nil && old.Level() > before.Level() {
		err = n.takeLevel(ctx, old.Level(), awaited)
	}
	if err != nil && stopped {
		err = fmt.Errorf("%w. Now %w", err, errAwaitsBackup)
	}
	return origin, old, err
}

// readBackup reads the backup of another cluster.
func (n *Node) readBackup(from io.Reader) (backup.Origin, *fsm.State, error) {
	origin, old, err := backup.Read(from)
	if err != nil {
		return origin, nil, fmt.Errorf("%w: %w", backend.ErrInvalid, err)
	}
	// A cluster that still runs knows more than its backup, and cannot be its own successor.
	//fault:own-backup-restored false
	if origin.ClusterID == n.identity.ClusterID().String() {
		return origin, nil, fmt.Errorf("%w: the backup is this cluster's own. %s", backend.ErrRefused, useNewCluster)
	}
	return origin, old, nil
}

// awaitBackup stops the cluster from granting locks until a backup is restored. It returns
// ErrRefused if the cluster has been used or was already restored. It is idempotent.
func (n *Node) awaitBackup(ctx context.Context) error {
	return n.recoverPart(ctx, api.Command{
		Op: api.OpRecover, Nonce: api.Nonce{Hi: backend.NewNonce().Hi | 1}, Past: new(api.Past), MaxHold: api.Forever,
	})
}

const useNewCluster = "A restore needs a new cluster: check the endpoints. To replace this one, save a backup of " +
	"it, stop all nodes, empty their data directories, start them with --await-backup " +
	"(AwaitBackup in Go), and retry"

// recoverPart retries one recovery command until it gets a response.
func (n *Node) recoverPart(ctx context.Context, c api.Command) error {
	for {
		r, err := n.do(ctx, c)
		switch {
		case errors.Is(err, backend.ErrUnknown) && ctx.Err() == nil:
			continue // retries are deduplicated
		case err != nil:
			return err
		case r.Status == api.StatusBusy && c.Force:
			return fmt.Errorf("%w: this cluster has locks, values, jobs or etcd keys, or was already restored. %s",
				backend.ErrRefused, useNewCluster)
		case r.Status == api.StatusBusy:
			return fmt.Errorf("%w: this cluster has been used (see --force) or was already restored. %s",
				backend.ErrRefused, useNewCluster)
		}
		return backend.ErrorOf(r)
	}
}

var _ admin.ClientOperator = internalNode{}

const (
	// clientVisits is how many sessions one query scans, which takes a few milliseconds.
	clientVisits = 1 << 16
	// terminationsMax is how many holds are terminated concurrently. They fit in a few log entries.
	terminationsMax = 256
)

// holdNamesMax is how many of an identity's sessionless holds Clients lists.
const holdNamesMax = 100

// clientsMax is the default limit on the sessions, and on the identities, that Clients returns.
const clientsMax = 1000

// Clients implements admin.ClientOperator.
func (n internalNode) Clients(ctx context.Context, q admin.ClientQuery) (all admin.Clients, err error) {
	view, err := n.readState(ctx, false)
	if err != nil {
		return all, err
	}
	limit := cmp.Or(max(q.Limit, 0), clientsMax)
	all.Sessions, all.More = view.Clients(q.ClientFilter, q.After, limit, clientVisits)
	all.Identities = view.Identities(q.AfterIdentity, limit)
	if q.Identity != "" && q.Label == "" {
		view.SessionlessHolds(q.Identity, func(h fsm.SessionlessHold) bool {
			all.HoldNames = append(all.HoldNames, h.Name)
			return len(all.HoldNames) < holdNamesMax
		})
	}
	return all, nil
}

// asOperator calls do with an agent whose session counts against no client's quota.
func (n *Node) asOperator(ctx context.Context, do func(*agent.Agent) error) error {
	delegate, err := agent.New(n.internal(), agent.Options{Label: "operator", Logger: n.cfg.Logger})
	if err != nil {
		return err
	}
	err = do(delegate)
	_ = delegate.Close(ctx) // on failure the session expires
	return err
}

// EndSession implements admin.ClientOperator.
func (n internalNode) EndSession(ctx context.Context, id api.SessionID) (ended bool, err error) {
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		r, err := a.EndSession(ctx, id)
		ended = r.Status == api.StatusOK
		if ended || r.Status == api.StatusNotHeld {
			return err
		}
		return errors.Join(err, backend.ErrorOf(r))
	})
	return ended, err
}

// EndIdentity implements admin.ClientOperator. It identifies each hold by token, so that later
// holds are unaffected.
func (n internalNode) EndIdentity(ctx context.Context, identity string) (int, error) {
	if identity == "" { // the identity of nodes and operators
		return 0, fmt.Errorf("%w: the identity is missing", backend.ErrRefused)
	}
	view, err := n.readState(ctx, false)
	if err != nil {
		return 0, err
	}
	all := terminator{slots: make(chan struct{}, terminationsMax)}
	err = n.asOperator(ctx, func(a *agent.Agent) error {
		view.SessionlessWaits(identity, func(w fsm.SessionlessWait) bool { // first, or they would inherit the locks
			return all.end(func() (api.Status, error) {
				r, err := a.EndWait(ctx, w)
				return r.Status, err
			})
		})
		all.running.Wait()
		view.Sessions(0, math.MaxInt, func(one api.SessionSummary) {
			if one.Identity == identity && ctx.Err() == nil {
				all.end(func() (api.Status, error) {
					r, err := a.EndSession(ctx, one.ID)
					return r.Status, err
				})
			}
		})
		all.running.Wait()
		if view, err = n.readState(ctx, false); err != nil { // a waiter may have been granted meanwhile
			return errors.Join(all.failed, err)
		}
		view.SessionlessHolds(identity, func(h fsm.SessionlessHold) bool {
			return all.end(func() (api.Status, error) {
				r, err := a.Force(ctx, h.Name, api.ReservedSession, h.Token, 0)
				return r.Status, err
			})
		})
		all.running.Wait()
		for _, r := range view.Keyspace().RemovalsFor(identity) { // last: the holds above have their own keys
			if !all.end(func() (api.Status, error) {
				a, err := a.Keyspace(ctx, "", &r, 0)
				if err != nil || a.Code != keyspace.OK || r.Kind == keyspace.Transact && !a.Succeeded {
					return 0, err // deleted or modified concurrently
				}
				return api.StatusOK, nil
			}) {
				break
			}
		}
		all.running.Wait()
		return all.failed
	})
	return all.ended, err
}

// A terminator ends sessions, waits and holds concurrently.
type terminator struct {
	running sync.WaitGroup
	slots   chan struct{}

	mu     sync.Mutex // guards the fields below
	ended  int
	failed error
}

// end runs do in the background. It returns false once any call has failed.
func (e *terminator) end(do func() (api.Status, error)) bool {
	e.slots <- struct{}{}
	e.running.Go(func() {
		defer func() { <-e.slots }()
		status, err := do()
		e.mu.Lock()
		defer e.mu.Unlock()
		if err == nil && status == api.StatusOK {
			e.ended++
		}
		e.failed = errors.Join(e.failed, err)
	})
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.failed == nil
}
