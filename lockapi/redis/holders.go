package redis

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
)

// A holder is one hold of a name, as stored in Redis.
type holder struct {
	id    string // for a non-lockd key, its value
	want  api.LockSpec
	token api.Token // 0 for a non-lockd key
	life  time.Duration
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
		life := max(0, lives[i].Val())
		fields := hashes[i].Val()
		switch limit, shared := fields[limitField]; {
		case shared:
			all[name] = parseHolders(name, limit, fields, clock.Val())
		case values[i].Err() != redis.Nil: // a key of another type also counts as a lock, with no value
			p := holder{id: values[i].Val(), life: life, want: api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive}}
			if at := strings.LastIndexByte(p.id, ':') + 1; strings.HasPrefix(p.id, mark) {
				_, _ = fmt.Sscan(p.id[at:], &p.token)
				p.id = p.id[:at]
			}
			all[name] = []holder{p}
		}
	}
	return all, nil
}

// firstError returns the first error that is not caused by a missing key or a key's type.
func firstError(commands []redis.Cmder) error {
	for _, c := range commands {
		if err := c.Err(); err != nil && err != redis.Nil && !redis.HasErrorPrefix(err, "WRONGTYPE") {
			return err
		}
	}
	return nil
}

// parseHolders parses the hash of a shared lock or a semaphore.
func parseHolders(name, limit string, fields map[string]string, now time.Time) []holder {
	want := api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Shared}
	if limit != "0" {
		want.Kind, want.Mode = api.KindSemaphore, api.Counted
		_, _ = fmt.Sscan(limit, &want.Limit)
	}
	var all []holder
	for id, value := range fields {
		p := holder{id: id, want: want}
		var ends int64
		var permits api.Permits
		if n, _ := fmt.Sscan(value, &ends, &permits, &p.token); n != 3 {
			continue // the limit
		}
		if want.Kind == api.KindSemaphore {
			p.want.Permits = permits
		}
		p.life = time.UnixMilli(ends).Sub(now)
		if p.life > 0 {
			all = append(all, p)
		}
	}
	return all
}

// names lists the names with the prefix that lockd holds, unordered.
func (s *server) names(ctx context.Context, prefix string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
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

// scan lists the names on one Redis server.
func (s *server) scan(ctx context.Context, one redis.Cmdable, pattern string) (all []string, err error) {
	for cursor := uint64(0); ; {
		keys, next, err := one.Scan(ctx, cursor, pattern, batchMax).Result()
		if err != nil {
			return nil, err
		}
		begins, limits := make([]*redis.StringCmd, len(keys)), make([]*redis.StringCmd, len(keys))
		commands, _ := one.Pipelined(ctx, func(p redis.Pipeliner) error {
			for i, key := range keys {
				begins[i], limits[i] = p.GetRange(ctx, key, 0, int64(len(mark)-1)), p.HGet(ctx, key, limitField)
			}
			return nil
		})
		if err := firstError(commands); err != nil {
			return nil, err
		}
		for i, key := range keys {
			if begins[i].Val() == mark || limits[i].Val() != "" {
				all = append(all, key[len(s.prefix):])
			}
		}
		cursor = next
		if cursor == 0 {
			return all, nil
		}
	}
}
