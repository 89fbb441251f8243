package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Node is the part of serving.Node that the mirror uses.
type Node interface {
	Do(context.Context, api.Command) (api.Result, error)
	Inspect(context.Context, backend.Query) (backend.View, error)
	Status(context.Context) (admin.Status, error)
	Leader() (id, address string)
	// Guarded lists the prefixes of guarded names.
	Guarded() []string
	// LeaderChanges returns a channel that is closed when Leader changes.
	LeaderChanges() <-chan struct{}
}

// Changes is a stream of lock changes in log order. Next appends the next changes to dst, blocking
// until there are some. An error other than ctx's means that changes were missed or the node has
// stopped.
type Changes interface {
	Next(ctx context.Context, dst []api.Change) ([]api.Change, error)
	Close()
}

// allNames stands for every name in Options.Publish.
const allNames = "*"

// Options configure what is mirrored, and where.
type Options struct {
	// URL is the Redis server, or its sentinels, as package redisurl reads it.
	URL string
	// Publish lists the prefixes of names whose holders are written to Redis; "*" means all.
	Publish []string
	// Guard lists the prefixes of names that also exclude Redis clients.
	Guard []string
	// Hold is how long clients keep guarded locks while Redis is unreachable: 3s to 1m, or 0 for
	// 30s.
	Hold time.Duration
	// Follow returns the node's state changes from now on.
	Follow func() (Changes, error)
	// Logger receives messages for operators; nil disables logging.
	Logger *slog.Logger
}

// Check validates the options. It does not connect.
func (o *Options) Check() error {
	var wrong []error
	if s, err := newServer(o.URL, slog.New(slog.DiscardHandler)); err != nil {
		wrong = append(wrong, fmt.Errorf("invalid Redis URL, want redis://HOST:PORT/DB: %w", err))
	} else {
		_ = s.close() // it has not connected
	}
	for _, prefixes := range [][]string{o.Publish, o.Guard} {
		if len(prefixes) > prefixesMax {
			wrong = append(wrong, fmt.Errorf("%d prefixes, more than %d", len(prefixes), prefixesMax))
		}
		for _, prefix := range prefixes {
			if !api.ValidName(prefix) {
				wrong = append(wrong, fmt.Errorf("prefix %q: must be a valid name prefix (%s)", prefix, api.LimitName))
			}
			// These are valid in names, but "lock:*" or "a:, b:" would silently match nothing.
			if prefix != allNames && strings.Contains(prefix, "*") || strings.HasPrefix(prefix, " ") {
				wrong = append(wrong, fmt.Errorf(
					`prefix %q: give only the start of the names, like "lock:", without * or a leading space`, prefix))
			}
		}
	}
	if slices.Contains(o.Guard, allNames) {
		wrong = append(wrong, errors.New("cannot guard all names: list the prefixes of the keys that Redis clients lock"))
	}
	if o.Hold != 0 && (o.Hold < holdMin || o.Hold > holdMax) {
		wrong = append(wrong, fmt.Errorf("hold %v: must be %v to %v", o.Hold, holdMin, holdMax))
	}
	if o.Hold != 0 && len(o.Guard) == 0 {
		wrong = append(wrong, fmt.Errorf("hold %v: has no effect without prefixes to guard", o.Hold))
	}
	return errors.Join(wrong...)
}

// A Mirror mirrors a cluster's locks to Redis while its node leads.
type Mirror struct {
	node    Node
	options Options
	server  *server
	log     *slog.Logger
	self    string // node ID

	guarded, published *worklist
	counters           counters
	guard              atomic.Pointer[guard] // while this node leads

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start mirrors a node's locks until Close. It fails if the options are invalid, but not if Redis
// is unreachable. When the node leads, it replaces the cluster's guarded prefixes with o.Guard.
// Give all nodes the same options, and also set cluster.Config.Guard for a new cluster.
func Start(node Node, o Options) (*Mirror, error) {
	if err := o.Check(); err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	if o.Hold == 0 {
		o.Hold = holdDefault
	}
	o.Logger = logqueue.New(o.Logger)
	ctx, stop := context.WithCancel(context.Background())
	status, err := node.Status(ctx)
	if err != nil {
		stop()
		return nil, fmt.Errorf("mirror: %w", err)
	}
	m := &Mirror{node: node, options: o, log: o.Logger, self: status.Node, stop: stop}
	m.guarded, m.published = newWorklist(o.Guard), newWorklist(o.Publish)
	if slices.Contains(o.Publish, allNames) {
		m.published.prefixes = []string{""}
	}
	m.published.sizeMax = unpublishedMax
	if m.server, err = newServer(o.URL, o.Logger, o.Guard...); err != nil {
		stop()
		return nil, fmt.Errorf("mirror: %w", err)
	}
	m.server.keyPrefixes = slices.Clone(o.Guard)
	for _, prefix := range m.published.prefixes {
		m.server.keyPrefixes = append(m.server.keyPrefixes, publishedMark+prefix)
	}
	m.running.Go(func() { m.follow(ctx) })
	m.running.Go(func() { m.run(ctx) })
	m.running.Go(func() { m.watch(ctx) })
	return m, nil
}

// Close stops the mirror. The keys of held locks remain for a while, so that another node can take
// over.
func (m *Mirror) Close() error {
	m.stop()
	m.running.Wait()
	logqueue.Flush(m.log)
	return m.server.close()
}

// run mirrors whenever this node leads.
func (m *Mirror) run(ctx context.Context) {
	for ctx.Err() == nil {
		changed := m.node.LeaderChanges()
		if leader, _ := m.node.Leader(); leader == m.self {
			m.lead(ctx, changed)
			continue
		}
		select {
		case <-changed:
		case <-time.After(keyLife(m.options.Hold)):
			m.guarded.age()
			m.published.age()
		case <-ctx.Done():
		}
	}
}

// lead mirrors until the leader changes. Noticing that late is safe: see the package comment.
func (m *Mirror) lead(ctx context.Context, changed <-chan struct{}) {
	ctx, done := wait.Until(ctx, changed)
	defer done()
	cluster, complete, err := m.prepare(ctx)
	if err != nil {
		return
	}
	g := newGuard(m, cluster)
	m.guard.Store(g)
	defer m.guard.Store(nil)
	p := &publisher{Mirror: m, cluster: cluster}
	var all sync.WaitGroup
	all.Go(func() { m.complete(ctx, complete) })
	all.Go(func() { m.guarded.run(ctx, func() { m.markGuarded(ctx) }, g.reconcile) })
	all.Go(func() { m.published.run(ctx, p.check, p.publish) })
	all.Go(func() { m.listen(ctx) })
	all.Go(func() { g.awaitHandoffs(ctx) })
	<-ctx.Done() // even if no task has anything to do: run would start the term again
	all.Wait()
}

// prepare commits the guarded prefixes and returns the cluster ID, retrying until ctx is done.
// complete is false if the previous list of prefixes is still in effect.
func (m *Mirror) prepare(ctx context.Context) (cluster string, complete bool, err error) {
	for failures := 0; ; failures++ {
		r, err := m.guardNames(ctx)
		if err == nil && (r.Status == api.StatusOK || r.Status == api.StatusBusy) {
			var status admin.Status
			if status, err = m.node.Status(ctx); err == nil {
				return status.ClusterID, r.Status == api.StatusOK, nil
			}
		}
		if failures == 0 && ctx.Err() == nil {
			m.log.Error("cannot set the guarded prefixes; not mirroring to Redis yet", "status", r.Status, "error", err)
		}
		if !wait.For(ctx, nil, wait.Backoff(failures, retryMin, retryMax)) {
			return "", false, ctx.Err()
		}
	}
}

func (m *Mirror) guardNames(ctx context.Context) (api.Result, error) {
	c := api.Command{Op: api.OpGuard, Nonce: backend.NewNonce()}
	for _, prefix := range m.options.Guard {
		c.Specs = append(c.Specs, api.LockSpec{Name: prefix})
	}
	return m.node.Do(ctx, c)
}

// complete retries until all prefixes are guarded or ctx is done, and logs the result.
func (m *Mirror) complete(ctx context.Context, done bool) {
	if !done {
		m.log.Warn("guarded prefixes not updated: an etcd client is waiting for a name under a new prefix; "+
			"retrying until it gets the lock or leaves", "guard", m.node.Guarded())
	}
	for failures := 0; !done; failures++ {
		if !wait.For(ctx, nil, wait.Backoff(failures, checkPeriod, 5*checkPeriod)) {
			return
		}
		r, err := m.guardNames(ctx)
		done = err == nil && r.Status == api.StatusOK
	}
	m.log.Info("mirroring locks to Redis", "redis", m.server.address, "publish", m.options.Publish, "guard",
		m.options.Guard)
}
