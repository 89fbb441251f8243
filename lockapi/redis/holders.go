package redis

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// scanCount is about how many keys a page of SCAN visits. It blocks the server for a few
// milliseconds, and a million keys take 200 pages.
const scanCount = 5000

// A holder is one hold of a name, as stored in Redis.
type holder struct {
	id      string // if it does not parse, the key's value or the hash field
	owner   string // if it shows one
	want    api.LockSpec
	token   api.Token // 0 if it does not parse
	life    time.Duration
	foreign bool // the key is another program's
}

// readHolders returns the holders on which a quorum agrees. Free names are omitted.
func (m masters) readHolders(ctx context.Context, names []string) (map[string][]holder, error) {
	responses, err := broadcast(ctx, m,
		func(ctx context.Context, s *server) (map[string][]holder, error) { return s.readHolders(ctx, names) })
	if err != nil {
		return nil, err
	}
	all, seen := make(map[string][]holder), make(map[[2]string]int)
	for _, response := range responses {
		for name, parts := range response {
			for _, p := range parts {
				seen[[2]string{name, p.id}]++
				if seen[[2]string{name, p.id}] == m.quorum() {
					all[name] = append(all[name], p)
				}
			}
		}
	}
	return all, nil
}

// names lists the names with the prefix that lockd holds on any server, unordered and possibly with
// duplicates.
func (m masters) names(ctx context.Context, prefix string) (all []string, err error) {
	responses, err := broadcast(ctx, m,
		func(ctx context.Context, s *server) ([]string, error) { return s.names(ctx, prefix) })
	for _, names := range responses {
		all = append(all, names...)
	}
	return all, err
}

func (s *server) readHolders(ctx context.Context, names []string) (map[string][]holder, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var clock *redis.TimeCmd
	values := make([]*redis.StringCmd, len(names))
	lives := make([]*redis.DurationCmd, len(names))
	hashes := make([]*redis.MapStringStringCmd, len(names))
	commands, _ := s.client.Pipelined(ctx, func(p redis.Pipeliner) error {
		clock = p.Time(ctx)
		for i, name := range names {
			key := s.prefix + name
			values[i] = p.Get(ctx, key)
			lives[i] = p.PTTL(ctx, key)
			hashes[i] = p.HGetAll(ctx, key)
		}
		return nil
	})
	if err := firstError(commands); err != nil {
		return nil, err
	}
	all := make(map[string][]holder)
	for i, name := range names {
		whole := holder{id: values[i].Val(), want: backend.Exclusive(name), life: max(0, lives[i].Val())}
		fields := hashes[i].Val()
		switch limit := parseNumbers(limitPattern, fields[limitField]); {
		case limit != nil:
			all[name] = parseHolders(whole, api.Permits(limit[0]), fields, clock.Val())
		case values[i].Err() != redis.Nil: // a key of another type also counts as a lock, with no value
			if id, token, ok := parseExclusive(whole.id); ok {
				whole.owner = parseOwner(whole.id)
				whole.id, whole.token = id, token
			}
			_, hasLimit := fields[limitField]
			whole.foreign = !hasLimit && !strings.HasPrefix(whole.id, mark)
			all[name] = []holder{whole}
		}
	}
	return all, nil
}

// firstError returns the first error that is not caused by a missing key or a key's type. Some
// stores put other words before WRONGTYPE. Their locks would then look like an outage.
func firstError(commands []redis.Cmder) error {
	for _, c := range commands {
		if err := c.Err(); err != nil && err != redis.Nil && !strings.Contains(err.Error(), "WRONGTYPE") {
			return err
		}
	}
	return nil
}

// parseHolders parses the hash of a shared lock or a semaphore. whole describes its key. A field
// that does not parse holds all of the name, for as long as the key lives.
func parseHolders(whole holder, limit api.Permits, fields map[string]string, now time.Time) (all []holder) {
	if limit > 0 {
		whole.want = api.LockSpec{
			Name: whole.want.Name, Kind: api.KindSemaphore, Mode: api.Counted, Permits: limit, Limit: limit,
		}
	}
	for id, value := range fields {
		if id == limitField {
			continue
		}
		p := whole
		p.id = id
		if parsed := parseNumbers(sharedPattern, value); parsed != nil {
			p.life = time.UnixMilli(parsed[0]).Sub(now)
			if p.life <= 0 {
				continue
			}
			p.token = api.Token(parsed[2])
			p.owner = parseOwner(value)
			if limit > 0 {
				p.want.Permits = api.Permits(parsed[1])
			} else {
				p.want.Mode = api.Shared
			}
		}
		all = append(all, p)
	}
	return all
}

// names lists the names with the prefix that lockd holds, unordered.
func (s *server) names(ctx context.Context, prefix string) ([]string, error) {
	pattern := strings.NewReplacer(`\`, `\\`, "*", `\*`, "?", `\?`, "[", `\[`, "]", `\]`).Replace(s.prefix+prefix) + "*"
	cluster, ok := s.client.(*redis.ClusterClient)
	if !ok {
		return s.scan(ctx, s.client, pattern)
	}
	var all []string
	var mu sync.Mutex
	err := cluster.ForEachMaster(ctx, func(ctx context.Context, one *redis.Client) error {
		some, err := s.scan(ctx, one, pattern)
		mu.Lock()
		defer mu.Unlock()
		all = append(all, some...)
		return err
	})
	return all, err
}

// scan lists the names on one Redis server. That takes as many requests as the database is large,
// even with a pattern, so a timeout bounds only each page.
func (s *server) scan(ctx context.Context, one redis.Cmdable, pattern string) (all []string, err error) {
	for cursor := uint64(0); ; {
		keys, next, err := scanPage(ctx, one, cursor, pattern)
		if err != nil {
			return nil, err
		}
		for _, key := range keys {
			all = append(all, key[len(s.prefix):])
		}
		cursor = next
		if cursor == 0 {
			return all, nil
		}
	}
}

// scanPage returns lockd's keys in one page of SCAN. Every hold has a TTL, so it does not read a
// key without one. PTTL does not count as a use of the key.
func scanPage(ctx context.Context, one redis.Cmdable, cursor uint64, pattern string) ([]string, uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	keys, next, err := one.Scan(ctx, cursor, pattern, scanCount).Result()
	if err != nil {
		return nil, 0, err
	}
	lives, err := one.Pipelined(ctx, func(p redis.Pipeliner) error {
		for _, key := range keys {
			p.PTTL(ctx, key)
		}
		return nil
	})
	if err != nil {
		return nil, 0, err
	}
	var expiring, ours []string
	for i, key := range keys {
		if lives[i].(*redis.DurationCmd).Val() >= 0 {
			expiring = append(expiring, key)
		}
	}
	begins, limits := make([]*redis.StringCmd, len(expiring)), make([]*redis.StringCmd, len(expiring))
	commands, _ := one.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, key := range expiring {
			begins[i], limits[i] = p.GetRange(ctx, key, 0, int64(len(mark)-1)), p.HGet(ctx, key, limitField)
		}
		return nil
	})
	for i, key := range expiring {
		if begins[i].Val() == mark || limits[i].Val() != "" {
			ours = append(ours, key)
		}
	}
	return ours, next, firstError(commands)
}
