package mirror

// Each script is idempotent, so a lost reply is harmless. So is a failure, which Redis does not
// roll back: a message only asks a waiter to try again, and the caller retries the name.

// eachName defines each, which takes a step for every name, and returns their results: a number, or
// the text of an error. Only a replica's error ends the script, so that go-redis redials. No error
// quotes a key, whose name could make it look like that one.
const eachName = `
local function each(count, step)
  local results = {}
  for i = 1, count do
    local ok, result = pcall(step, i)
    if not ok then
      result = type(result) == 'table' and result.err or tostring(result)
      if string.find('-' .. result, '-READONLY ', 1, true) then step(i) end
    end
    results[i] = result
  end
  return results
end
`

// guardedNames is the preamble of the key scripts, and parses their arguments. KEYS: each name's
// key, followed by its queues. ARGV: the prefix of the cluster's values; the TTL in ms of a key,
// and of a position; then for each name its turn, and the lengths of its queues' key prefixes.
//
// turnOf returns a value's turn if this cluster wrote it, and 0 for a handoff to its position. A
// later release can append fields after a space. Any other value or type is another client's.
const guardedNames = `
local own, life, positionLife = ARGV[1], ARGV[2], ARGV[3]
local position = own .. '0:mirror:'
local names, k = {}, 0
for a = 4, #ARGV, 2 do
  k = k + 1
  local name = {key = KEYS[k], turn = ARGV[a], queues = {}}
  for length in string.gmatch(ARGV[a + 1], '%d+') do
    k = k + 1
    table.insert(name.queues, {key = KEYS[k], prefix = string.sub(name.key, 1, tonumber(length))})
  end
  table.insert(names, name)
end
local function turnOf(value)
  if type(value) ~= 'string' or string.sub(value, 1, #own) ~= own then return end
  if string.sub(value, 1, #position) == position then return 0 end
  local turn = string.match(string.sub(value, #own + 1) .. ' ', '^(%d+) ')
  return turn and tonumber(turn)
end
`

// The results of takeScript, one per key.
const (
	_         = iota
	keyTaken  // was free, or handed off to the cluster; now set for the turn
	keyPassed // had a lower turn; now set for the turn
	keyKept   // already set for the turn; TTL extended
	keyInUse  // another client holds it, or is ahead in a queue
)

// takeScript sets keys for turns. An existing key's TTL is never shortened, because a client may
// still rely on it. Nor is the key rewritten, which Redis would refuse when out of memory. But its
// TTL always is, which a replica refuses.
const takeScript = eachName + guardedNames + queues + `
return each(#names, function(i)
  local name = names[i]
  local value, turn = redis.pcall('GET', name.key), tonumber(name.turn)
  local before = turnOf(value)
  if before == turn then
    redis.call('PEXPIRE', name.key, math.max(redis.call('PTTL', name.key), tonumber(life)))
    return 3
  elseif before and before > turn then
    return 4
  elseif isReserved(name) then
    return 'lockd itself uses the key of this name: rename the lock'
  end
  local ahead = read(name)
  if value and not before then
    enter(name)
    return 4
  elseif ahead and before ~= 0 then
    if before then redis.call('DEL', name.key) end
    enter(name)
    wake(name)
    return 4
  end
  redis.call('SET', name.key, own .. name.turn, 'PX', life)
  leave(name)
  return before and before > 0 and 2 or 1
end)`

// dropScript deletes the keys of ended turns, the given ones and all lower, and leaves the names'
// queues. Each result is the number of keys deleted.
const dropScript = eachName + guardedNames + queues + `
return each(#names, function(i)
  local name = names[i]
  local value = redis.pcall('GET', name.key)
  local turn = turnOf(value)
  local dropped = turn and turn <= tonumber(name.turn) and redis.call('DEL', name.key) or 0
  read(name)
  leave(name)
  if dropped > 0 or not value then wake(name) end
  return dropped
end)`

// publishScript writes the hashes of names, unless they reflect a later entry of the same cluster's
// log. KEYS: the counter, then the hashes. ARGV: the TTL in ms, the cluster, then eight fields for
// each hash. A free name keeps its last holder's token. Each result is 1 if the hash was written,
// and the counter follows them. A retry increments that again, which is harmless.
//
// It leaves a key that does not parse to expire, and returns 0 for such a counter. It writes the
// counter first, so a server that refuses all writes fails the script, and not each name.
const publishScript = eachName + `
local count = redis.pcall('GET', KEYS[1]) or '0'
if type(count) == 'string' and (count == '0' or #count < 16 and string.match(count, '^[1-9]%d*$')) then
  count = redis.call('INCR', KEYS[1])
  redis.call('PEXPIRE', KEYS[1], ARGV[1])
else
  count = 0
end
local results = each(#KEYS - 1, function(i)
  local key = KEYS[i + 1]
  local index, token, holders, label, owner, mode, permits, limit = unpack(ARGV, 8 * i - 5, 8 * i + 2)
  local last = redis.call('HMGET', key, 'cluster', 'index')
  if not (last[1] and last[2] and string.match(last[2], '^%d+$')) then
    if redis.call('PTTL', key) ~= -2 then return 'its hash has no cluster and index that lockd can parse' end
  elseif last[1] == ARGV[2] and tonumber(last[2]) > tonumber(index) then
    return 0
  end
  redis.call('HSET', key, 'cluster', ARGV[2], 'index', index, 'holders', holders, 'label', label,
    'owner', owner, 'mode', mode, 'permits', permits, 'limit', limit, unpack(token ~= '0' and {'token', token} or {}))
  redis.call('PEXPIRE', key, ARGV[1])
  return 1
end)
table.insert(results, count)
return results`

// probeScript runs the other scripts on keys that are no lock's, and leaves none behind. KEYS:
// ARGV[1] pairs of a guarded key and its queue, then pairs of a counter and a hash. It also makes
// the calls that those scripts seldom make, or whose errors they take for another client's key.
const probeScript = `
local function take(KEYS, ARGV)` + takeScript + ` end
local function drop(KEYS, ARGV)` + dropScript + ` end
local function publish(KEYS, ARGV)` + publishScript + ` end
local function run(script, i, arguments)
  local result = script({KEYS[i], KEYS[i + 1]}, arguments)[1]
  if type(result) == 'string' then error(result, 0) end
end
redis.set_repl(redis.REPL_NONE) -- spares an idle server's append-only file and replicas
local guarded = 2 * ARGV[1]
local holder, waiter = {'lockd:probe:', '1000', '1000', '1', '0'}, {'lockd:waiter:', '1000', '1000', '1', '0'}
for i = 1, guarded, 2 do
  redis.call('GET', KEYS[i])
  redis.call('PUBSUB', 'NUMSUB', 'lockd:probe')
  run(take, i, holder)
  run(take, i, holder)
  run(take, i, waiter)
  run(drop, i, waiter)
  run(drop, i, holder)
end
for i = guarded + 1, #KEYS, 2 do
  redis.call('GET', KEYS[i])
  run(publish, i, {'0', '', '0', '0', '0', '', '', '', '0', '0'})
end
return 1`
