package mirror

// Each script is idempotent, so a lost reply is harmless. So is a failure, which Redis does not
// roll back: no script publishes a message, and the caller retries all of its keys.

// turnOf is the preamble of the key scripts. It returns a value's turn if this cluster wrote it.
// ARGV[1] is the prefix of the cluster's values. A later release can append fields after a space.
// Any other value or key type belongs to another client.
const turnOf = `
local own = ARGV[1]
local function turnOf(value)
  if type(value) == 'string' and string.sub(value, 1, #own) == own then
    local turn = string.match(string.sub(value, #own + 1) .. ' ', '^(%d+) ')
    return turn and tonumber(turn)
  end
end
`

// The results of takeScript, one per key.
const (
	_         = iota
	keyTaken  // was free; now set for the turn
	keyPassed // had a lower turn; now set for the turn
	keyKept   // already set for the turn; TTL extended
	keyInUse  // held by another client; unchanged
)

// takeScript sets keys for turns. ARGV: the value prefix, the TTL in ms, the turns. An existing
// key's TTL is never shortened, because a client may still rely on it. Nor is the key rewritten,
// which Redis would refuse when out of memory. But its TTL always is, which a replica refuses.
const takeScript = turnOf + `
local responses = {}
for i, key in ipairs(KEYS) do
  local value, turn = redis.pcall('GET', key), ARGV[i + 2]
  local before = turnOf(value)
  if not value then
    responses[i] = 1
  elseif before and before < tonumber(turn) then
    responses[i] = 2
  elseif before == tonumber(turn) then
    responses[i] = 3
  else
    responses[i] = 4
  end
  if responses[i] < 3 then
    redis.call('SET', key, own .. turn, 'PX', ARGV[2])
  elseif responses[i] == 3 then
    redis.call('PEXPIRE', key, math.max(redis.call('PTTL', key), tonumber(ARGV[2])))
  end
end
return responses`

// dropScript deletes the keys of ended turns: the given ones and all lower. ARGV: the value prefix,
// the turns.
const dropScript = turnOf + `
local dropped = 0
for i, key in ipairs(KEYS) do
  local turn = turnOf(redis.pcall('GET', key))
  if turn and turn <= tonumber(ARGV[i + 1]) then
    dropped = dropped + redis.call('DEL', key)
  end
end
return dropped`

// publishScript writes the hashes of names, unless they reflect a later entry of the same cluster's
// log. KEYS: the counter, then the hashes. ARGV: the TTL in ms, the cluster, then eight fields for
// each hash. A free name keeps its last holder's token. It returns the number of hashes written,
// and the counter. A retry increments that again, which is harmless.
//
// It leaves a key that does not parse to expire, and returns 0 for such a counter.
const publishScript = `
local written = 0
for i = 2, #KEYS do
  local key = KEYS[i]
  local index, token, holders, label, owner, mode, permits, limit = unpack(ARGV, 8 * i - 13, 8 * i - 6)
  local last = redis.pcall('HMGET', key, 'cluster', 'index')
  local known = not last.err and last[1] and last[2] and string.match(last[2], '^%d+$')
  if known and (last[1] ~= ARGV[2] or tonumber(last[2]) <= tonumber(index))
    or not known and redis.call('PTTL', key) == -2 then
    redis.call('HSET', key, 'cluster', ARGV[2], 'index', index, 'holders', holders, 'label', label,
      'owner', owner, 'mode', mode, 'permits', permits, 'limit', limit, unpack(token ~= '0' and {'token', token} or {}))
    redis.call('PEXPIRE', key, ARGV[1])
    written = written + 1
  end
end
local count = redis.pcall('INCR', KEYS[1])
if type(count) ~= 'number' then return {written, 0} end
redis.call('PEXPIRE', KEYS[1], ARGV[1])
return {written, count}`

// probeScript runs the other scripts on keys that are no lock's, and leaves none behind. KEYS:
// ARGV[1] guarded keys, then pairs of a counter and a hash. It also makes the calls whose errors
// those scripts take for another client's key.
const probeScript = `
local function take(KEYS, ARGV)` + takeScript + ` end
local function drop(KEYS, ARGV)` + dropScript + ` end
local function publish(KEYS, ARGV)` + publishScript + ` end
redis.set_repl(redis.REPL_NONE) -- spares an idle server's append-only file and replicas
local guarded = tonumber(ARGV[1])
for i = 1, guarded do
  redis.call('GET', KEYS[i])
  take({KEYS[i]}, {'lockd:probe:', '1000', '1'})
  take({KEYS[i]}, {'lockd:probe:', '1000', '1'})
  drop({KEYS[i]}, {'lockd:probe:', '1'})
end
for i = guarded + 1, #KEYS, 2 do
  redis.call('HMGET', KEYS[i + 1], 'index')
  redis.call('INCR', KEYS[i])
  publish({KEYS[i], KEYS[i + 1]}, {'0', '', '0', '0', '0', '', '', '', '0', '0'})
end
return 1`
