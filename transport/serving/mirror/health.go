package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// probeSuffix ends the keys of a probe. No lock's name contains NUL.
const probeSuffix = "\x00probe"

var errCluster = errors.New("the mirror does not support cluster mode, even with one shard")

// Problem returns why Redis does not accept the mirror's calls, or nil.
func (m *Mirror) Problem() error {
	if err := m.contact.problem(); err != nil {
		return fmt.Errorf("cannot mirror to Redis at %s: %w", m.address, err)
	}
	return nil
}

// Troubles returns some of the names that this node cannot publish while it leads.
func (m *Mirror) Troubles() []admin.MirrorTrouble { return m.troubles.report() }

// Metrics count a mirror's activity since Start. The field tags give the type and name in
// GET /metrics.
type Metrics struct {
	Up        bool   `gauge:"lockd_mirror_redis_up" help:"1 if the --mirror Redis server accepts the mirror's calls."`
	Published uint64 `counter:"lockd_mirror_published_total" help:"Hashes of published names written to Redis."`
	Errors    uint64 `counter:"lockd_mirror_errors_total" help:"Failed requests to Redis."`
}

// Metrics returns the counters of m.
func (m *Mirror) Metrics() Metrics {
	all := Metrics{Published: m.published.Load()}
	all.Up, all.Errors = m.contact.read()
	return all
}

// watch probes Redis every second until ctx is done, so that its health is known before a name is
// in use, and before this node leads.
func (m *Mirror) watch(ctx context.Context) {
	for {
		switch err := m.server.probe(ctx); {
		case ctx.Err() != nil:
		case err != nil:
			m.contact.fail(err, 0)
		default:
			m.contact.succeed()
		}
		if !wait.For(ctx, nil, wait.Tick(checkPeriod)) {
			return
		}
	}
}

// probe makes the calls that publishing needs. PING would also succeed on a replica, on a full
// server, in a Redis Cluster, and for a user that must not write.
func (s *server) probe(ctx context.Context) error {
	keys := []string{counterMark + probeSuffix}
	for _, prefix := range s.keyPrefixes {
		keys = append(keys, prefix+probeSuffix)
	}
	return s.call(ctx, s.probing, keys, nil).Err()
}

// A contact tracks whether Redis accepts the mirror's calls, and logs changes.
type contact struct {
	log *slog.Logger

	mu     sync.Mutex // guards the fields below
	up     bool
	err    error     // the last failure; nil while up, and before the first call
	until  time.Time // before which err stands, even if a probe succeeds
	errors uint64
}

// fail records a failure, which stands at least for life.
func (c *contact) fail(err error, life time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err == nil {
		c.log.Error("cannot mirror to Redis: while this node leads, locks might not be published", "error", err)
	}
	c.errors++
	c.up, c.err = false, err
	if life > 0 {
		c.until = time.Now().Add(life)
	}
}

// succeed records a successful probe.
func (c *contact) succeed() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.up && !time.Now().Before(c.until) {
		c.up, c.err = true, nil
		c.log.Info("Redis is reachable")
	}
}

func (c *contact) problem() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.err
}

func (c *contact) read() (up bool, errors uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.up, c.errors
}
