package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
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
	client                                *redis.Client
	taking, dropping, publishing, probing *redis.Script
	contact                               contact

	check       redischeck.Check
	keyPrefixes []string // of the keys that the mirror writes
}

// newServer does not connect. The caller must close the server.
func newServer(address string, log *slog.Logger) (*server, error) {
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
	return &server{
		opened: opened, address: opened.All[0].Address, client: opened.All[0].Client.(*redis.Client),
		taking: redis.NewScript(takeScript), dropping: redis.NewScript(dropScript),
		publishing: redis.NewScript(publishScript), probing: redis.NewScript(probeScript),
		contact: contact{log: log},
	}, nil
}

func (s *server) close() error { return s.opened.Close() }

// run runs one of the scripts that do the work.
func (s *server) run(ctx context.Context, script *redis.Script, keys []string, arguments []any) *redis.Cmd {
	// A Redis Cluster would accept the first guarded lock, and the second would cost both.
	if err := s.contact.problem(); errors.Is(err, errCluster) {
		return redis.NewCmdResult(nil, err)
	}
	response := s.call(ctx, script, keys, arguments)
	if err := response.Err(); err != nil && ctx.Err() == nil {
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

// take sets one or more keys for their turns and returns takeScript's results. own is the prefix of
// the cluster's values. After an error, any of the keys may have been set, or may be set later.
func (s *server) take(ctx context.Context, own string, life time.Duration, keys []key) ([]int64, error) {
	names, words := arguments(keys, own, life.Milliseconds())
	return s.run(ctx, s.taking, names, words).Int64Slice()
}

// drop deletes the keys of turns that have ended.
func (s *server) drop(ctx context.Context, own string, keys []key) (dropped int64, err error) {
	if len(keys) == 0 {
		return 0, nil
	}
	names, words := arguments(keys, own)
	return s.run(ctx, s.dropping, names, words).Int64()
}

// arguments returns the key names and the script arguments: first, followed by the turns.
func arguments(keys []key, first ...any) (names []string, all []any) {
	all = first
	for _, k := range keys {
		names, all = append(names, k.name), append(all, strconv.FormatUint(uint64(k.turn), 10))
	}
	return names, all
}

// publish writes notices, skipping those that are outdated. It also increments the node's counter,
// and returns its new value as count, or 0 if it does not parse.
func (s *server) publish(ctx context.Context, cluster, node string, all []notice) (written, count int64, err error) {
	keys, arguments := []string{counterMark + cluster + ":" + node}, []any{publishedLife.Milliseconds(), cluster}
	for i := range all {
		n := &all[i]
		keys = append(keys, publishedMark+n.name)
		arguments = append(arguments,
			uint64(n.index), n.token.String(), n.holders, n.label, n.owner, n.mode, n.permits, uint64(n.limit))
	}
	results, err := s.run(ctx, s.publishing, keys, arguments).Int64Slice()
	if err != nil {
		return 0, 0, err
	}
	return results[0], results[1], nil
}
