// Package redischeck tests whether a store that speaks the Redis protocol can keep locks, for the
// Redis backend and the mirror. It judges a store by what it does, and refuses it only on proof.
//
// One script writes keys with random names, and tries the commands on which exclusion depends. A
// pipeline then deletes each key by itself. A store that passes costs these two round trips, once.
//
// A sharding proxy sends a script to the server of its first key, and any other command to the
// server of its own. So some deletes find nothing. An eviction or a restart has that effect too,
// but only in a split keyspace does another script still find those keys.
//
// # Safety
//
// Invariant: once Run has returned nil, a script and a single command mean the same key by a name,
// and neither GET nor SET NX takes a hash for a free key.
//
// Assumptions:
//
//   - A key that is missing for another reason is no proof. Enforced by examine.
//   - The user can run the check, and the store stays the same. Left to the user: "It cannot check"
//     in docs/reference/backends.md.
package redischeck

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// keysMin is how many keys a trial writes. Two equal shards get past it once in 2^31 times.
	keysMin = 32
	// keyTTL outlasts a trial, and removes its keys if the trial is interrupted.
	keyTTL = 30 * time.Second
	// trialsMax bounds the trials of a store that loses keys.
	trialsMax = 3
	// splitsMin is how many trials must find the keyspace split. A failover can deceive one.
	splitsMin = 2
	// keyMark follows a key's prefix. No lock's name contains NUL.
	keyMark = "\x00check"
)

// writeScript sets its keys for ARGV[1] ms. It returns what the store did wrong, or an empty
// string. A call that fails, as an ACL can make it, shows nothing.
const writeScript = `
for _, key in ipairs(KEYS) do redis.call('SET', key, '', 'PX', ARGV[1]) end
local key, wrong = KEYS[1], ''
if redis.pcall('DEL', key) == 1 and redis.pcall('HSET', key, 'field', '') == 1 then
  if not redis.pcall('GET', key) then wrong = 'GET reports a hash as missing' end
  local set = redis.pcall('SET', key, '', 'NX', 'PX', ARGV[1])
  if type(set) == 'table' and set.ok then wrong = 'SET NX overwrites a hash' end
end
redis.call('SET', key, '', 'PX', ARGV[1])
return wrong`

// sweepScript deletes its keys, and returns how many it has found.
const sweepScript = `return redis.call('DEL', unpack(KEYS))`

// ErrRefused means that the store has shown that it would give a lock two holders.
var ErrRefused = errors.New("this store cannot keep locks")

// A Check remembers the verdict on one store. The zero value is ready to use, and safe for
// concurrent use.
type Check struct {
	mu   sync.Mutex // guards last; never held during a request
	last *attempt   // nil before the first, and after one without a verdict
}

type attempt struct {
	done chan struct{} // closed when err is set
	err  error
}

// Run returns nil if the store can be used, and ErrRefused with the evidence if it cannot. Both are
// final. Any other error is that of a request, and the next call tries again. Concurrent calls
// share the first one's attempt, which its ctx bounds.
//
// The keys begin with the prefixes, which must lead wherever the caller's own keys do. A user who
// is denied them passes unchecked, and so does a caller without prefixes.
func (c *Check) Run(ctx context.Context, client redis.Cmdable, prefixes ...string) error {
	c.mu.Lock()
	first := c.last == nil
	if first {
		c.last = &attempt{done: make(chan struct{})}
	}
	a := c.last
	c.mu.Unlock()
	if !first {
		<-a.done
		return a.err
	}
	defer close(a.done)
	a.err = examine(ctx, client, prefixes)
	switch {
	case isDenial(a.err):
		a.err = nil
	case a.err != nil && !errors.Is(a.err, ErrRefused):
		c.mu.Lock()
		c.last = nil
		c.mu.Unlock()
	}
	return a.err
}

// isDenial reports whether an ACL has rejected a request. For a call within a script, Redis 7.0
// responds with ERR instead of NOPERM.
func isDenial(err error) bool {
	return redis.HasErrorPrefix(err, "NOPERM") || redis.HasErrorPrefix(err, "The user executing the script") ||
		redis.HasErrorPrefix(err, "ACL failure in script")
}

// examine runs trials until one finds all its keys, or there is proof against the store.
func examine(ctx context.Context, client redis.Cmdable, prefixes []string) error {
	if len(prefixes) == 0 {
		return nil
	}
	splits := 0
	for range trialsMax {
		keys := randomKeys(prefixes)
		wrong, err := eval(ctx, client, writeScript, keys, keyTTL.Milliseconds()).Text()
		if err != nil {
			return err
		}
		deleted, err := deleteEach(ctx, client, keys)
		//fault:store-commands-unchecked false
		if wrong != "" {
			return fmt.Errorf("%w: %s%s; use Redis or Valkey", ErrRefused, wrong, describe(ctx, client))
		}
		//fault:split-keyspace-unchecked true
		if err != nil || deleted == len(keys) {
			return err
		}
		left, err := eval(ctx, client, sweepScript, keys).Int()
		if err != nil {
			return err
		}
		//fault:lost-keys-refuse-a-store true
		if left > 0 {
			splits++
		}
		if splits == splitsMin {
			return fmt.Errorf("%w: its keyspace is split: single commands did not find %d of the %d keys that one "+
				"script wrote; if the address is a sharding proxy, connect to one server directly",
				ErrRefused, left, len(keys))
		}
	}
	return nil // it loses keys, as an evicting server does
}

// randomKeys returns keys under all the prefixes. They have independent names, because a proxy's
// hash function can send similar ones to the same server.
func randomKeys(prefixes []string) []string {
	keys := make([]string, max(keysMin, len(prefixes)))
	for i := range keys {
		keys[i] = prefixes[i%len(prefixes)] + keyMark + rand.Text()
	}
	return keys
}

// eval sends a script's source, to spare the round trip for an unknown hash. It uses a pipeline,
// because go-redis would dial another connection for a single command.
func eval(ctx context.Context, client redis.Cmdable, script string, keys []string, arguments ...any) *redis.Cmd {
	p := client.Pipeline()
	reply := p.Eval(ctx, script, keys, arguments...)
	if _, err := p.Exec(ctx); err != nil {
		reply.SetErr(err)
	}
	return reply
}

// deleteEach deletes each key with a command of its own, and returns how many existed. A proxy
// could send a read to a replica that lags.
func deleteEach(ctx context.Context, client redis.Cmdable, keys []string) (deleted int, err error) {
	p := client.Pipeline()
	replies := make([]*redis.IntCmd, len(keys))
	for i, key := range keys {
		replies[i] = p.Del(ctx, key)
	}
	_, err = p.Exec(ctx)
	for _, reply := range replies {
		deleted += int(reply.Val())
	}
	return deleted, err
}

// versionPattern matches the lines of INFO in which a server names itself.
var versionPattern = regexp.MustCompile(`(?m)^\w{1,32}_version:[\w.-]{1,32}`)

// describe returns how the server names itself, for an error, or "" if it does not say.
func describe(ctx context.Context, client redis.Cmdable) string {
	const versionsMax = 3 // its own, the one that it imitates, and a library's
	versions := versionPattern.FindAllString(client.Info(ctx, "server").Val(), versionsMax)
	versions = slices.DeleteFunc(versions, func(v string) bool { return strings.HasPrefix(v, "gcc_") })
	if len(versions) == 0 {
		return ""
	}
	return " (the server reports " + strings.Join(versions, ", ") + ")"
}
