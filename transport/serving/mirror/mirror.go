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
	Inspect(context.Context, backend.Query) (backend.View, error)
	Status(context.Context) (admin.Status, error)
	Leader() (id, address string)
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
	if len(o.Publish) == 0 {
		wrong = append(wrong, errors.New(`nothing to publish: list the prefixes of names, or "*" for all`))
	}
	if len(o.Publish) > prefixesMax {
		wrong = append(wrong, fmt.Errorf("%d prefixes, more than %d", len(o.Publish), prefixesMax))
	}
	for _, prefix := range o.Publish {
		if !api.ValidName(prefix) {
			wrong = append(wrong, fmt.Errorf("prefix %q: must be a valid name prefix (%s)", prefix, api.LimitName))
		}
		// These are valid in names, but "lock:*" or "a:, b:" would silently match nothing.
		if prefix != allNames && strings.Contains(prefix, "*") || strings.HasPrefix(prefix, " ") {
			wrong = append(wrong, fmt.Errorf(
				`prefix %q: give only the start of the names, like "lock:", without * or a leading space`, prefix))
		}
	}
	return errors.Join(wrong...)
}

// A redisServer is a *server. The interface hides go-redis's types from the packages that use a
// Mirror: each package that can reach them, even through a private field, compiles 10 MB of
// go-redis's generic instances again.
type redisServer interface {
	publish(ctx context.Context, cluster, node string, all []notice) (_ []result, count int64, _ error)
	probe(context.Context) error
	close() error
}

// A Mirror mirrors a cluster's locks to Redis while its node leads.
type Mirror struct {
	node     Node
	server   redisServer
	address  string   // the server's
	contact  *contact // the server's
	log      *slog.Logger
	self     string   // node ID
	prefixes []string // of the published names

	changed   *worklist
	troubles  troubles
	published atomic.Uint64 // hashes written

	stop    context.CancelFunc
	running sync.WaitGroup
}

// Start mirrors a node's locks until Close. It fails if the options are invalid, but not if Redis
// is unreachable. Give all nodes the same options.
func Start(node Node, o Options) (*Mirror, error) {
	if err := o.Check(); err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	status, err := node.Status(context.Background())
	if err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	m := &Mirror{node: node, log: logqueue.New(o.Logger), self: status.Node, prefixes: o.Publish, changed: newWorklist()}
	if slices.Contains(o.Publish, allNames) {
		m.prefixes = []string{""}
	}
	s, err := newServer(o.URL, m.log, m.prefixes...)
	if err != nil {
		return nil, fmt.Errorf("mirror: %w", err)
	}
	m.server, m.address, m.contact = s, s.address, &s.contact
	ctx, stop := context.WithCancel(context.Background())
	m.stop = stop
	m.running.Go(func() { m.follow(ctx, o.Follow) })
	m.running.Go(func() { m.run(ctx) })
	m.running.Go(func() { m.watch(ctx) })
	return m, nil
}

// Close stops the mirror. The hashes remain for a while, so that another node can take over.
func (m *Mirror) Close() error {
	m.stop()
	m.running.Wait()
	logqueue.Flush(m.log)
	return m.server.close()
}

// follow marks the names that change, on every node.
func (m *Mirror) follow(ctx context.Context, subscribe func() (Changes, error)) {
	buffer := make([]api.Change, 0, batchMax)
	for failures := 0; ; failures++ {
		changes, err := subscribe()
		if err != nil {
			return // the node is stopping
		}
		m.changed.missed.Store(true) // the subscription lacks what came before it
		for err == nil {
			var all []api.Change
			all, err = changes.Next(ctx, buffer)
			for i := range all {
				if c := &all[i]; (c.Kind == api.ChangeGranted || c.Kind == api.ChangeEnded) && m.publishes(c.Name) {
					m.changed.add(c.Name)
				}
				failures = 0
			}
		}
		changes.Close()
		if !wait.For(ctx, nil, wait.Backoff(failures, retryMin, retryMax)) {
			return
		}
	}
}

func (m *Mirror) publishes(name string) bool {
	return slices.ContainsFunc(m.prefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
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
		case <-time.After(agePeriod):
			m.changed.age()
		case <-ctx.Done():
		}
	}
}

// lead publishes until the leader changes. Noticing that late is harmless, because publishScript
// never replaces a hash with an older state.
func (m *Mirror) lead(ctx context.Context, changed <-chan struct{}) {
	ctx, done := wait.Until(ctx, changed)
	defer done()
	status, err := m.node.Status(ctx)
	if err != nil {
		wait.For(ctx, nil, retryMax) // the node is stopping
		return
	}
	m.log.Info("mirroring locks to Redis", "redis", m.address, "publish", m.prefixes)
	p := &publisher{Mirror: m, cluster: status.ClusterID}
	p.run(ctx)
}
