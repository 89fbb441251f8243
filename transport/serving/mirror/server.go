package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/urlquery"
	"github.com/lockd-io/lockd/lockapi/plumbing/redischeck"
	"github.com/lockd-io/lockd/lockapi/plumbing/redisurl"
)

const (
	publishedMark = "lockd:held:"   // the key prefix of published names
	counterMark   = "lockd:mirror:" // the key prefix of a publisher's counter
)

// A server is the Redis server, with the scripts.
type server struct {
	opened                                *redisurl.Servers
	address                               string
	database                              string   // names the keyspace, without credentials
	guarded                               []string // the prefixes, sorted and without duplicates
	client                                *redis.Client
	taking, dropping, publishing, probing *redis.Script
	contact                               contact

	check       redischeck.Check
	keyPrefixes []string // of the keys that the mirror writes
}

// newServer does not connect. The caller must close the server.
func newServer(address string, log *slog.Logger, guarded ...string) (*server, error) {
	u, err := urlquery.Parse(address)
	if err != nil {
		return nil, err
	}
	query := u.Query()
	if mode := redisurl.Mode(query.Get("mode")); mode == redisurl.Cluster || mode == redisurl.Redlock {
		return nil, fmt.Errorf("mode=%s: the mirror needs one master, so use a single server or mode=sentinel", mode)
	}
	err = errors.Join(
		urlquery.Check(u),
		urlquery.Forbid(query, "the mirror sets it, so remove it", "pool_size", "max_retries"),
		urlquery.Forbid(query, "a guarded lock has its name as its key, so put the prefix in the names", "prefix"),
	)
	if err != nil {
		return nil, err
	}
	// After pool_size failed dials, go-redis 9.24 dials only once a second. A Redis that has lost
	// its keys must get them back as soon as it is up.
	query.Set("pool_size", strconv.Itoa(dialsMax))
	// go-redis closes a connection that fails or gets READONLY, so this retry redials. The mirror
	// makes the later ones, with its own backoff.
	query.Set("max_retries", "1")
	u.RawQuery = query.Encode()
	opened, err := redisurl.Open(u, redisurl.Options{Logger: log})
	if err != nil {
		return nil, err
	}
	client := opened.All[0].Client.(*redis.Client)
	hosts := strings.Join(slices.Sorted(strings.SplitSeq(opened.All[0].Address, ",")), ",")
	if master := query.Get("master_name"); master != "" {
		hosts = master + " at " + hosts
	}
	return &server{
		opened: opened, address: opened.All[0].Address, client: client,
		database: fmt.Sprintf("database %d of %s", client.Options().DB, cmp.Or(hosts, client.Options().Addr)),
		taking:   redis.NewScript(takeScript), dropping: redis.NewScript(dropScript),
		publishing: redis.NewScript(publishScript), probing: redis.NewScript(probeScript),
		contact: contact{log: log}, guarded: slices.Compact(slices.Sorted(slices.Values(guarded))),
	}, nil
}

func (s *server) close() error { return s.opened.Close() }

// run runs one of the scripts that do the work. It records any failure but a denial: see runEach.
func (s *server) run(ctx context.Context, script *redis.Script, keys []string, arguments []any) *redis.Cmd {
	// A Redis Cluster would accept the first guarded lock, and the second would cost both.
	if err := s.contact.problem(); errors.Is(err, errCluster) {
		return redis.NewCmdResult(nil, err)
	}
	response := s.call(ctx, script, keys, arguments)
	if err := response.Err(); err != nil && ctx.Err() == nil && !redis.IsPermissionError(err) {
		s.contact.fail(err, failureLife)
	}
	return response
}

// call runs a script, if the server has passed its check.
func (s *server) call(ctx context.Context, script *redis.Script, keys []string, arguments []any) *redis.Cmd {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	response := redis.NewCmdResult(nil, s.check.Run(ctx, s.client, s.keyPrefixes...))
	//fault:mirror-store-unchecked true
	if response.Err() == nil {
		response = script.Run(ctx, s.client, keys, arguments...)
	}
	switch err := response.Err(); {
	case redis.HasErrorPrefix(err, "CROSSSLOT"), redis.HasErrorPrefix(err, "MOVED"):
		response.SetErr(fmt.Errorf("%w: %w", errCluster, err))
	case err != nil:
		response.SetErr(s.opened.Explain(err))
	}
	return response
}

// A key is a guarded name and a turn.
type key struct {
	name string
	turn api.WaiterID
}

// take sets keys for the turns of waiters and then of holders, and returns takeScript's results in
// that order. own is the prefix of the cluster's values. After an error, any of the keys may have
// been set, or may be set later.
func (s *server) take(
	ctx context.Context, own string, life time.Duration, waiters []key, holders ...key,
) ([]result, error) {
	var names []part
	for _, k := range waiters {
		names = append(names, s.withQueues(k))
	}
	for _, k := range holders {
		names = append(names, part{[]string{k.name}, []any{uint64(k.turn), ""}})
	}
	return s.runEach(ctx, s.taking, part{arguments: []any{own, life.Milliseconds(), positionLife.Milliseconds()}}, names)
}

// drop deletes the keys of turns that have ended, and returns dropScript's results.
func (s *server) drop(ctx context.Context, own string, keys []key) ([]result, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	var names []part
	for _, k := range keys {
		names = append(names, s.withQueues(k))
	}
	return s.runEach(ctx, s.dropping, part{arguments: []any{own, 0, 0}}, names)
}

// publish writes notices, skipping those that are outdated, and returns publishScript's results. It
// also increments the node's counter, and returns its new value as count, or 0 if that is unknown.
func (s *server) publish(ctx context.Context, cluster, node string, all []notice) (_ []result, count int64, _ error) {
	shared := part{[]string{counterMark + cluster + ":" + node}, []any{publishedLife.Milliseconds(), cluster}}
	names := make([]part, len(all))
	for i := range all {
		n := &all[i]
		names[i] = part{
			[]string{publishedMark + n.name},
			[]any{uint64(n.index), n.token.String(), n.holders, n.label, n.owner, n.mode, n.permits, uint64(n.limit)},
		}
	}
	results, err := s.runEach(ctx, s.publishing, shared, names)
	if len(results) <= len(all) {
		return results, 0, err
	}
	return results[:len(all)], results[len(all)].value, nil
}
