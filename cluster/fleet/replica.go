package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/internal/ownclient"
	"github.com/lockd-io/lockd/cluster/plumbing/supervisor"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// leaveTimeout is what Close reserves for the node.
const leaveTimeout = 15 * time.Second

// A Replica is this process's part in a fleet. [Replica.Client] takes the fleet's locks. Only Open
// creates a valid Replica. All methods are safe for concurrent use.
type Replica struct {
	client  *lockapi.Client
	backend *remote.Backend
	node    *supervisor.Supervisor

	stopOnce sync.Once
	stopErr  error
}

// Open starts a replica, and returns without waiting for a cluster, so that the rest of the program
// does not depend on one. In the background, the replica joins the fleet's cluster, which takes a
// round trip, or forms one, which grants after [Config.BootstrapWait]. Calls that need a lock wait
// meanwhile. If their context ends first, the error says what the fleet is waiting for.
//
// ctx bounds only the lookup that finds the default for Config.Advertise. For invalid fields, the
// error is a *cluster.ConfigError. It is lockapi.ErrUnsupported if the replica would refuse
// something that Config.Client.Require lists. Open also fails if it cannot listen, or write to the
// data directory, or if LOCKD_BACKEND names a store other than lockd, which workers would use
// instead of the fleet. On error, nothing is left running.
func Open(ctx context.Context, c Config) (*Replica, error) {
	r := new(Replica)
	if err := r.open(ctx, &c); err != nil {
		return nil, fmt.Errorf("fleet: %w", inOwnFields(err))
	}
	return r, nil
}

func (r *Replica) open(ctx context.Context, c *Config) (err error) {
	if err := c.validate(); err != nil {
		return err
	}
	node := c.node()
	if err := node.SetDefaults(ctx, c.Name); err != nil {
		return err
	}
	own := new(connection)
	node.Wiring.BeforeEnd = own.endCluster
	keys := c.keys()
	served := server.Config{
		Node: node, Key: keys.Key, OtherKeys: keys.OtherKeys, Name: keys.Name,
		PublicHandler: c.PublicHandler, ExternalURLs: c.ExternalURLs,
		PolicyFile: c.PolicyFile, AuditFile: c.AuditFile, AuditWriter: c.AuditWriter,
		Client: lockapi.Options{TTL: c.leaseTTL()}, // for BootstrapWait
	}
	if r.node, err = supervisor.Open(served); err != nil {
		return err
	}
	go r.reportFailure(c.Logger)
	if err := r.connect(c, &node, keys, own); err != nil {
		return errors.Join(err, r.abandon(c, node.DataDir))
	}
	if c.Alone && !c.isPrivate() {
		cmp.Or(c.Logger, slog.Default()).Warn("lockd: this replica is Alone, so its locks exclude no other replica: "+
			"in production, set Join instead", "address", r.node.Server().Addr().String())
	}
	return nil
}

// connect creates the client. Its only endpoint is the replica's own node, which names the members.
func (r *Replica) connect(c *Config, node *cluster.Config, keys certs.Fleet, conn *connection) error {
	credentials, err := keys.Node(node.ID)
	if err != nil {
		return err
	}
	own := cmp.Or(node.Advertise, r.node.Server().Addr().String())
	if node.Advertise != c.Advertise { // a guess, which can be wrong; the node listens on all addresses
		_, port, _ := net.SplitHostPort(own)
		own = net.JoinHostPort("127.0.0.1", port)
	}
	options := remote.Options{Credentials: credentials}
	if network := node.Wiring.Network; network != nil {
		options.Dial = network.Dial
	}
	if r.backend, err = remote.Open([]string{own}, options); err != nil {
		return err
	}
	c.Client.Logger = cmp.Or(c.Client.Logger, c.Logger)
	conn.Backend, conn.node = r.backend, r.node
	go conn.watchOutages(c.leaseTTL())
	r.client, err = lockapi.New(session.WithClock(conn, node.Wiring.Clock), c.Client)
	return err
}

// reportFailure logs why the node has failed if the node itself has no logger.
func (r *Replica) reportFailure(logger *slog.Logger) {
	<-r.Done()
	switch err := r.Err(); {
	case err == nil, logger != nil:
	case errors.Is(err, cluster.ErrBug): // a restart would not help
		slog.Error("lockd: this replica's node has failed", "error", err)
	default:
		slog.Error("lockd: this replica's node has failed: restart the process", "error", err)
	}
}

// abandon undoes an Open that has failed. A directory that a node has used stays, because it might
// have the only copy of the stored values, unless its name is random.
func (r *Replica) abandon(c *Config, dir string) error {
	if r.backend != nil {
		_ = r.backend.Close() // never fails
	}
	err := r.node.Abort()
	if c.isPrivate() && c.DataDir == "" {
		return errors.Join(err, os.RemoveAll(dir))
	}
	return err
}

// Client returns the replica's client, which is the same on every call. It works whatever this
// replica's role. Close the replica, which closes the client too.
func (r *Replica) Client() *lockapi.Client { return r.client }

// Close releases this replica's locks, hands over its vote, and stops it.
//
// With the default directory or Config.LeaveOnClose, the replica leaves the fleet for good. If no
// replica that is staying is ready for its vote yet, it waits for one. If leaving fails, the
// replica has stopped too, but keeps its directory, and the fleet takes it for crashed.
//
// The last replica ends the cluster, and with it the stored values, which is not an error. It first
// stops granting, tells every holder that its grant is lost, and waits for their releases, for at
// most three quarters of the node's time. Its own client's grants are then invalid in any case.
//
// Otherwise the replica remains a member, and keeps its vote unless a standby can take it. Unless
// it restarts within about 7 s, the fleet can replace it, and it then joins as a new member.
//
// Close first closes the client, which cancels the functions that run under Do, a Job or an
// election's Run, and waits for them: see [lockapi.Client.Close]. If one is still running then,
// Close stops the node all the same, and returns lockapi.ErrStillRunning. If other replicas have a
// quorum, the client keeps its locks through them until that function returns. Otherwise a job's
// result can be lost, and a new cluster can grant the locks while the function still runs.
// Work under a grant from Acquire must have ended before the call. Without a
// leader, such grants are left to expire, which is not an error.
//
// Close usually takes less than a second. The client gets 5 s, or all but the last 15 s until ctx's
// deadline if that is more. The node then gets 20 s, or longer for a replica that is staying but
// slow: until the deadline, or 60 s if ctx has none or had already ended, as after SIGTERM. Further
// calls return the same result.
func (r *Replica) Close(ctx context.Context) error {
	r.stopOnce.Do(func() {
		ctx := wait.ForShutdown(ctx)
		disconnect := func(context.Context) error { return r.backend.Close() }
		closed := ownclient.Close(ctx, r.client, leaveTimeout, r.Health, disconnect)
		if err := errors.Join(closed, r.node.Close(ctx)); err != nil {
			r.stopErr = fmt.Errorf("fleet: %w", err)
		}
	})
	return r.stopErr
}

// ID returns Config.ID, or its default. It suits an election's candidate. The default changes if
// the replica finds that it runs on a copy of another's directory, or corrects its Advertise.
func (r *Replica) ID() string {
	status, _ := r.Admin().Status(context.Background()) // never fails
	return status.Node
}

// Ready is for a readiness probe. It paces deployments, and does not say that locks are granted.
// A new replica is not ready, and the error says why:
//
//   - while it sees a working cluster in which it could not take a vote, or which its own
//     discovery has not found;
//   - while lockd at a listed address rejects its key, name or build;
//   - while it looks for a cluster, which ends 10 s after discovery lists it, or else after 40 s.
//     A failed lookup restarts that time.
//
// Once it is ready, it stays so until it stops.
func (r *Replica) Ready() error { return r.node.Server().Ready() }

// Health returns nil if this replica is in contact with a leader that grants locks, and otherwise
// says what it is waiting for. Use it for alerts. Do not use it for a probe: restarting a replica,
// or taking it out of service, only widens an outage.
func (r *Replica) Health() error { return r.node.Server().Health() }

// Admin returns the status, metrics and operator actions of the replica's current node. A replica
// can replace its node, so call Admin for each use. Package admin is not stable.
func (r *Replica) Admin() admin.Node { return r.node.Server().Admin() }

// Done returns a channel that is closed when the replica has stopped, or its node has failed, for
// example because of its disk. The fleet then replaces the node. The client works for as long as it
// knows a member, but the process should exit.
//
// The exception is [cluster.ErrBug], which stops the other replicas' nodes too, and again after a
// restart. A program that is useful without locks should then keep running.
func (r *Replica) Done() <-chan struct{} { return r.node.Done() }

// Err returns why the node has failed, or nil.
func (r *Replica) Err() error { return r.node.Err() }
