package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strconv"

	"github.com/redis/go-redis/v9"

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
	opened              *redisurl.Servers
	address             string
	client              *redis.Client
	publishing, probing *redis.Script
	contact             contact

	check       redischeck.Check
	keyPrefixes []string // of the hashes that the mirror writes
}

// newServer returns the server for the names with these prefixes. It does not connect. The caller
// must close the server.
func newServer(address string, log *slog.Logger, prefixes ...string) (*server, error) {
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
		urlquery.Forbid(query, "the mirror's keys always begin with lockd:, so remove it", "prefix"),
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
	s := &server{
		opened: opened, address: opened.All[0].Address, client: opened.All[0].Client.(*redis.Client),
		publishing: redis.NewScript(publishScript), probing: redis.NewScript(probeScript), contact: contact{log: log},
	}
	for _, prefix := range prefixes {
		s.keyPrefixes = append(s.keyPrefixes, publishedMark+prefix)
	}
	return s, nil
}

func (s *server) close() error { return s.opened.Close() }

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
	results, err := s.runEach(ctx, shared, names)
	if len(results) <= len(all) {
		return results, 0, err
	}
	return results[:len(all)], results[len(all)].value, nil
}
