package data

import (
	"maps"
	"slices"
	"strings"
)

// A Command is a Redis command that operates on keys.
type Command struct {
	Name string
	// Arity is the number of arguments including the name. If it is negative, the command takes at
	// least -Arity.
	Arity int
	// First and Last are the positions of the first and last key, where -1 is the last argument,
	// and Step is the stride. All are 0 if the keys have no fixed positions.
	First, Last, Step int
	run               func(tx *Tx, args []string) any
}

// AcceptsArgs reports whether the command accepts n arguments, including its name.
func (c *Command) AcceptsArgs(n int) bool { return n == c.Arity || c.Arity < 0 && n >= -c.Arity }

// HasKeyCount reports whether the command's second argument is a number of further keys, which
// follow it.
func (c *Command) HasKeyCount() bool { return c.Name == "zinterstore" }

// Keys returns the keys among args, whose length must satisfy AcceptsArgs.
func (c *Command) Keys(args []string) []string {
	if c.HasKeyCount() {
		n := min(max(parse(args[2]), 0), int64(len(args)-3))
		return append([]string{args[1]}, args[3:3+n]...)
	}
	var all []string
	last := c.Last
	if last < 0 {
		last += len(args)
	}
	if c.Step == 1 {
		return args[c.First : last+1]
	}
	for i := c.First; i > 0 && i <= last; i += c.Step {
		all = append(all, args[i])
	}
	return all
}

// Find returns the command named by args[0].
func Find(args []string) (*Command, bool) {
	c, found := commands[strings.ToLower(args[0])]
	return c, found
}

var commands = table(
	Command{"get", 2, 1, 1, 1, getString}, Command{"set", -3, 1, 1, 1, setString}, Command{"setnx", 3, 1, 1, 1, setnx},
	Command{"setex", 4, 1, 1, 1, setFor("setex", "ex")}, Command{"psetex", 4, 1, 1, 1, setFor("psetex", "px")},
	Command{"getset", 3, 1, 1, 1, getset}, Command{"getdel", 2, 1, 1, 1, getdel}, Command{"getex", -2, 1, 1, 1, getex},
	Command{"mget", -2, 1, -1, 1, mget}, Command{"mset", -3, 1, -1, 2, mset}, Command{"msetnx", -3, 1, -1, 2, msetnx},
	Command{"strlen", 2, 1, 1, 1, strlen}, Command{"append", 3, 1, 1, 1, appendText},
	Command{"getrange", 4, 1, 1, 1, getrange},
	Command{"incr", 2, 1, 1, 1, step(1)}, Command{"decr", 2, 1, 1, 1, step(-1)},
	Command{"incrby", 3, 1, 1, 1, incrby}, Command{"decrby", 3, 1, 1, 1, decrby},
	Command{"incrbyfloat", 3, 1, 1, 1, incrbyfloat},
	Command{"delex", -2, 1, 1, 1, delex}, Command{"delifeq", 3, 1, 1, 1, delifeq},

	Command{"del", -2, 1, -1, 1, del}, Command{"unlink", -2, 1, -1, 1, del}, Command{"exists", -2, 1, -1, 1, exists},
	Command{"touch", -2, 1, -1, 1, exists}, Command{"type", 2, 1, 1, 1, typeOf}, Command{"rename", 3, 1, 2, 1, rename},
	Command{"ttl", 2, 1, 1, 1, ttl}, Command{"pttl", 2, 1, 1, 1, pttl},
	Command{"expiretime", 2, 1, 1, 1, expiretime}, Command{"pexpiretime", 2, 1, 1, 1, pexpiretime},
	Command{"expire", -3, 1, 1, 1, expire("expire", "ex")}, Command{"pexpire", -3, 1, 1, 1, expire("pexpire", "px")},
	Command{"expireat", -3, 1, 1, 1, expire("expireat", "exat")},
	Command{"pexpireat", -3, 1, 1, 1, expire("pexpireat", "pxat")},
	Command{"persist", 2, 1, 1, 1, persist},

	Command{"hget", 3, 1, 1, 1, hget}, Command{"hset", -4, 1, 1, 1, hset}, Command{"hmset", -4, 1, 1, 1, hmset},
	Command{"hsetnx", 4, 1, 1, 1, hsetnx},
	Command{"hmget", -3, 1, 1, 1, hmget}, Command{"hgetall", 2, 1, 1, 1, hgetall}, Command{"hkeys", 2, 1, 1, 1, hkeys},
	Command{"hvals", 2, 1, 1, 1, hvals},
	Command{"hdel", -3, 1, 1, 1, hdel}, Command{"hexists", 3, 1, 1, 1, hexists}, Command{"hlen", 2, 1, 1, 1, hlen},
	Command{"hincrby", 4, 1, 1, 1, hincrby},

	Command{"lpush", -3, 1, 1, 1, push(true, false)}, Command{"rpush", -3, 1, 1, 1, push(false, false)},
	Command{"lpushx", -3, 1, 1, 1, push(true, true)}, Command{"rpushx", -3, 1, 1, 1, push(false, true)},
	Command{"lpop", -2, 1, 1, 1, pop(true)}, Command{"rpop", -2, 1, 1, 1, pop(false)},
	Command{"llen", 2, 1, 1, 1, llen}, Command{"lrange", 4, 1, 1, 1, lrange}, Command{"lindex", 3, 1, 1, 1, lindex},
	Command{"lrem", 4, 1, 1, 1, lrem}, Command{"ltrim", 4, 1, 1, 1, ltrim}, Command{"lset", 4, 1, 1, 1, lset},
	Command{"rpoplpush", 3, 1, 2, 1, rpoplpush}, Command{"lmove", 5, 1, 2, 1, lmove},

	Command{"sadd", -3, 1, 1, 1, sadd}, Command{"srem", -3, 1, 1, 1, srem}, Command{"smembers", 2, 1, 1, 1, smembers},
	Command{"sismember", 3, 1, 1, 1, sismember}, Command{"scard", 2, 1, 1, 1, scard},

	Command{"zadd", -4, 1, 1, 1, zadd}, Command{"zincrby", 4, 1, 1, 1, zincrby}, Command{"zrem", -3, 1, 1, 1, zrem},
	Command{"zscore", 3, 1, 1, 1, zscore}, Command{"zcard", 2, 1, 1, 1, zcard}, Command{"zcount", 4, 1, 1, 1, zcount},
	Command{"zrank", -3, 1, 1, 1, zrank(false)}, Command{"zrevrank", -3, 1, 1, 1, zrank(true)},
	Command{"zrange", -4, 1, 1, 1, zrange}, Command{"zrevrange", -4, 1, 1, 1, zrevrange},
	Command{"zrangebyscore", -4, 1, 1, 1, zrangebyscore(false)},
	Command{"zrevrangebyscore", -4, 1, 1, 1, zrangebyscore(true)},
	Command{"zremrangebyscore", 4, 1, 1, 1, zremrangebyscore}, Command{"zremrangebyrank", 4, 1, 1, 1, zremrangebyrank},
	Command{"zpopmin", -2, 1, 1, 1, zpop(false)}, Command{"zpopmax", -2, 1, 1, 1, zpop(true)},
	Command{"zinterstore", -4, 1, 1, 1, zinterstore},

	Command{"keys", 2, 0, 0, 0, keys}, Command{"publish", 3, 0, 0, 0, publish}, Command{"time", 1, 0, 0, 0, clock},
)

func table(all ...Command) map[string]*Command {
	by := make(map[string]*Command, len(all))
	for i := range all {
		by[all[i].Name] = &all[i]
	}
	return by
}

func clock(tx *Tx, _ []string) any {
	micros := tx.now().UnixMicro()
	return []any{decimal(micros / 1e6), decimal(micros % 1e6)}
}

// Names returns the names of all commands, sorted.
func Names() []string { return slices.Sorted(maps.Keys(commands)) }

var readOnly = func() map[string]bool {
	all := make(map[string]bool)
	for _, name := range strings.Fields(
		`keys scan get mget strlen getrange exists touch type ttl pttl expiretime pexpiretime
		hget hmget hgetall hkeys hvals hexists hlen
		llen lrange lindex smembers sismember scard zscore zcard zcount zrank zrevrank zrange zrevrange zrangebyscore zrevrangebyscore`) {
		all[name] = true
	}
	return all
}()

// IsReadOnly reports whether the named command only reads.
func IsReadOnly(name string) bool { return readOnly[strings.ToLower(name)] }
