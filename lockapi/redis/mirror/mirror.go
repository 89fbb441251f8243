package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A Node is what the mirror needs of a node. *cluster.Node is one.
type Node interface {
	Do(context.Context, fsm.Command) (fsm.Result, error)
	Inspect(context.Context, backend.Query) (backend.View, error)
	Status(context.Context) (admin.Status, error)
	Leader() (id, address string)
	// Guarded lists the prefixes of guarded names.
	Guarded() []string
	// LeaderChanges is closed when Leader has changed.
	LeaderChanges() <-chan struct{}
}

// Changes are what happens to locks, in the order of the log. Next appends the next ones to dst, and waits if
// there are none. After an error other than ctx's, some were missed, or the node has stopped.
type Changes interface {
	Next(ctx context.Context, dst []fsm.Change) ([]fsm.Change, error)
	Close()
}

// Options say what is mirrored, and where.
type Options struct {
	// URL is that of the Redis server: redis://[USER:PASSWORD@]HOST:PORT/DB, or rediss://. It may have the parameters of
	// go-redis.
	URL string
	// Publish has the prefixes of names whose holders are written to Redis.
	Publish []string
	// Guard has the prefixes of names that also exclude the clients of Redis.
	Guard []string
	// Hold is how long clients keep guarded locks when Redis does not answer; 3 s to 1 min; 0 is 30 s.
	Hold time.Duration
	// Follow returns the changes of the node's state from now on.
	Follow func() (Changes, error)
	// Logger gets what an operator must know; nil logs nothing.
	Logger *slog.Logger
}

// Check says what is wrong with the options. It does not connect.
func (o *Options) Check() error {
	var wrong []error
	if s, err := newServer(o.URL); err != nil {
		wrong = append(wrong, fmt.Errorf("the URL of Redis is not redis://HOST:PORT/DB: %w", err))
	} else {
		_ = s.client.Close() // it has not connected
	}
	for _, prefixes := range [][]string{o.Publish, o.Guard} {
		if len(prefixes) > prefixesMax {
			wrong = append(wrong, fmt.Errorf("%d prefixes, more than %d", len(prefixes), prefixesMax))
		}
		for _, prefix := range prefixes {
			if !fsm.ValidName(prefix) {
				wrong = append(wrong, fmt.Errorf("prefix %q: must be the beginning of names (%s)", prefix, fsm.LimitName))
			}
		}
	}
	if o.Hold != 0 && (o.Hold < holdMin || o.Hold > holdMax) {
		wrong = append(wrong, fmt.Errorf("hold %v: must be %v to %v", o.Hold, holdMin, holdMax))
	}
	return errors.Join(wrong...)
}

// A Mirror shows the locks of a cluster in Redis while its node leads.
type Mirror struct {
	node    Node
	options Options
	server  *server
	log     *slog.Logger
	self    string // id of the node

	guarded, published *worklist
	counters           counters
	guard              atomic.Pointer[guard] // while this node leads

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start mirrors the locks of a node until Close. An error says what is wrong with the options; that Redis does not answer is
// none. If the node leads, it replaces the cluster's list of guarded prefixes by o.Guard: give all nodes the same options, and a new
// cluster the prefixes in cluster.Config.Guard, too.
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
	m.server, _ = newServer(o.URL) // Check has done the same
	m.server.contact.log = o.Logger
	m.running.Go(func() { m.follow(ctx) })
	m.running.Go(func() { m.run(ctx) })
	m.running.Go(func() { m.server.watch(ctx) })
	return m, nil
}

// Close stops the mirror. The keys of locks that are held live on for a while, so that another node can
// continue.
func (m *Mirror) Close() error {
	m.stop()
	m.running.Wait()
	logqueue.Flush(m.log)
	return m.server.client.Close()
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

// lead mirrors until the leader has changed. It may be late to see that: see the package comment.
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
	var all sync.WaitGroup
	all.Go(func() { m.complete(ctx, complete) })
	all.Go(func() { m.work(ctx, m.guarded, checkPeriod, g.look) })
	all.Go(func() { m.work(ctx, m.published, publishedLife/3, m.publish) })
	all.Go(func() { m.hear(ctx) })
	all.Wait()
}

// prepare has the cluster guard the prefixes, and returns its id. It tries until ctx ends. It is not complete if the names that were guarded
// before still are, and no others.
func (m *Mirror) prepare(ctx context.Context) (cluster string, complete bool, err error) {
	for said := false; ; said = true {
		r, err := m.guardNames(ctx)
		if err == nil && (r.Status == fsm.StatusOK || r.Status == fsm.StatusBusy) {
			status, err := m.node.Status(ctx)
			return status.ClusterID, r.Status == fsm.StatusOK, err
		}
		if !said && ctx.Err() == nil {
			m.log.Error("the cluster does not guard names yet, and mirrors nothing to Redis", "answer", r.Status, "error", err)
		}
		if !wait.For(ctx, nil, between(retryMin, retryMax)) {
			return "", false, ctx.Err()
		}
	}
}

func (m *Mirror) guardNames(ctx context.Context) (fsm.Result, error) {
	c := fsm.Command{Op: fsm.OpGuard, Nonce: backend.NewNonce()}
	for _, prefix := range m.options.Guard {
		c.Specs = append(c.Specs, fsm.LockSpec{Name: prefix})
	}
	return m.node.Do(ctx, c)
}

// complete tries until all prefixes are guarded, and says so, or ctx ends.
func (m *Mirror) complete(ctx context.Context, done bool) {
	if !done {
		m.log.Warn("the list of guarded names is still the one before, because a client of etcd waits for a name that is to be guarded. "+
			"It is replaced when that client has the lock, or has ended", "guard", m.node.Guarded())
	}
	for !done {
		if !wait.For(ctx, nil, between(checkPeriod, 2*checkPeriod)) {
			return
		}
		r, err := m.guardNames(ctx)
		done = err == nil && r.Status == fsm.StatusOK
	}
	m.log.Info("this node mirrors locks to Redis", "redis", m.server.client.Options().Addr, "publish", m.options.Publish, "guard", m.options.Guard)
}
