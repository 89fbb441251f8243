package main

import "github.com/redis/go-redis/v9"

// A scriptSet is how somebody has written a lock in Lua. All of one name may be mixed, because each key is held by whoever has made it. The first argument is the
// value, the second the time to live in milliseconds; 1 is yes.
type scriptSet struct{ lock, unlock, renew *redis.Script }

var scriptSets = []scriptSet{
	// The documentation of Redis. Without a script it is SET NX PX.
	{
		unlock: redis.NewScript(`if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`),
		renew:  redis.NewScript(`if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("pexpire",KEYS[1],ARGV[2]) else return 0 end`),
	},
	// Locals, other sides, other commands.
	{
		lock: redis.NewScript(`
			local key, owner, ttl = KEYS[1], ARGV[1], tonumber(ARGV[2])
			if redis.call('exists', key) ~= 0 then return 0 end
			redis.call('psetex', key, ttl, owner)
			return 1`),
		unlock: redis.NewScript(`
			local found = redis.call('GET', KEYS[1])
			if (ARGV[1] ~= found) then return 0 end
			redis.call('UNLINK', KEYS[1])
			return 1`),
		renew: redis.NewScript(`return ARGV[1] == redis.call('get', KEYS[1]) and redis.call('set', KEYS[1], ARGV[1], 'XX', 'PX', ARGV[2]) and 1 or 0`),
	},
	// A hash of owners and of how often each has entered.
	{
		lock: redis.NewScript(`
			if redis.call('exists', KEYS[1]) == 1 and redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
			redis.call('hincrby', KEYS[1], ARGV[1], 1)
			redis.call('pexpire', KEYS[1], ARGV[2])
			return 1`),
		unlock: redis.NewScript(`
			if redis.call('type', KEYS[1]).ok ~= 'hash' or redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
			if redis.call('hincrby', KEYS[1], ARGV[1], -1) == 0 then redis.call('hdel', KEYS[1], ARGV[1]) end
			return 1`),
		renew: redis.NewScript(`
			if redis.call('type', KEYS[1]).ok ~= 'hash' or redis.call('hexists', KEYS[1], ARGV[1]) == 0 then return 0 end
			return redis.call('pexpire', KEYS[1], ARGV[2])`),
	},
}
