package redis

// The keys in Redis, all after the prefix:
//
//   - An exclusive lock is a string. Its value is the acquire's id, lockd:PROCESS:NUMBER:LABEL:,
//     followed by the fencing token.
//   - A shared lock or a semaphore is a hash that maps each id to its expiry by the server's clock,
//     its permits and its token. The field lockd:limit is 0 for a shared lock.
//   - lockd:queue:NAME is a hash with a field for each waiting process.
//   - lockd:token is the token counter. A token is also at least the server's time in microseconds,
//     so tokens increase even if the counter is lost.
//
// In a Redis Cluster, the queue and counter keys also contain a hash tag.
//
// Each script is atomic and idempotent. acquireScript and releaseScript take the lock keys, their
// queues in the same order, and then the counter. redis.call dominates the cost: an uncontended
// lock takes six calls to acquire and four to release.
const (
	// times defines helpers that extend a key's TTL and read the server's clock.
	times = `
local function live(key, life)
  if redis.call('PTTL', key) < tonumber(life) then redis.call('PEXPIRE', key, life) end
end
local clock, now
local function look()
  clock = redis.call('TIME')
  now = clock[1] * 1000 + math.floor(clock[2] / 1000)
end
`
	// acquireScript sets all locks or none. ARGV: the id; the TTL in ms; the first token or 0; what
	// to enqueue for a busy lock (the id, 'others' or ''), and for how many ms; then each lock's
	// limit (limitOf) and permits. It returns 0 and the tokens, or the index of the first
	// conflicting lock, the reason, that lock's limit and the last token.
	acquireScript = times + `
look()
local id, life, who, keys = ARGV[1], ARGV[2], ARGV[4], (#KEYS - 1) / 2
local tokens = {}
local function obstacle(i)
  local key, limit, permits = KEYS[i], tonumber(ARGV[4 + 2 * i]), tonumber(ARGV[5 + 2 * i])
  local value = redis.pcall('GET', key)
  if not value then return end
  if type(value) == 'string' then
    if limit < 0 and string.sub(value, 1, #id) == id then
      tokens[i] = string.sub(value, #id + 1)
      return
    end
    return limit > 0 and string.sub(value, 1, 6) == 'lockd:' and 'kind' or 'busy'
  end
  local there = redis.pcall('HGET', key, 'lockd:limit')
  if type(there) ~= 'string' then return 'busy' end
  local taken, fields = 0, redis.call('HGETALL', key)
  for k = 1, #fields, 2 do
    local ends, of, token = string.match(fields[k + 1], '^(%d+) (%d+) (%d+)$')
    if not ends then -- it is the limit
    elseif fields[k] == id then
      tokens[i] = token
    elseif tonumber(ends) <= now then
      redis.call('HDEL', key, fields[k])
    elseif ARGV[3] ~= '0' and tonumber(token) == ARGV[3] + i - 1 then
      return 'busy' -- another Redlock reader has chosen the same token
    else
      taken = taken + of
    end
  end
  there = tonumber(there)
  if taken == 0 then
    if not tokens[i] then redis.call('DEL', key) end
  elseif (there > 0) ~= (limit > 0) then
    return 'kind'
  elseif limit > 0 and there ~= limit then
    return 'limit', there
  elseif limit < 0 or limit > 0 and taken + permits > limit then
    return 'busy'
  end
end
local function enter(queue) -- or extend the entry
  local entry = redis.pcall('HGET', queue, who)
  if type(entry) == 'table' then return end -- the key is not a queue
  local since = entry and string.match(entry, '^%d+') or string.format('%.0f', clock[1] * 1000000 + clock[2])
  redis.call('HSET', queue, who, string.format('%s %.0f %s', since, now + ARGV[5], life))
  redis.call('PEXPIRE', queue, ARGV[5])
end
for i = 1, keys do
  local why, there = obstacle(i)
  if why == 'busy' and who ~= '' then enter(KEYS[keys + i]) end
  if why then return {i, why, there or 0, redis.call('GET', KEYS[#KEYS]) or '0'} end
end
local last = tonumber(redis.call('GET', KEYS[#KEYS]) or 0)
local next = tonumber(ARGV[3])
if next > 0 then tokens = {} else next = math.max(last + 1, clock[1] * 1000000 + clock[2]) end
local response = {0}
for i = 1, keys do
  local key, limit, permits = KEYS[i], ARGV[4 + 2 * i], ARGV[5 + 2 * i]
  if not tokens[i] then
    tokens[i] = string.format('%.0f', next)
    last, next = math.max(last, next), next + 1
  end
  if limit == '-1' then
    redis.call('SET', key, id .. tokens[i], 'PX', life)
    if who == id then redis.pcall('HDEL', KEYS[keys + i], id) end -- or it could regain a lost lock unnoticed
  else
    redis.call('HSET', key, 'lockd:limit', limit)
    redis.call('HSET', key, id, string.format('%.0f %s %s', now + life, permits, tokens[i]))
    live(key, life)
  end
  response[i + 1] = tokens[i]
end
redis.call('SET', KEYS[#KEYS], string.format('%.0f', last))
return response`

	// renewScript extends holds and returns the indexes of the keys that their ids no longer hold.
	// ARGV: the TTL in ms, the ids, then their tokens. A key with another token was lost, and set
	// again by a delayed request. It never shortens a TTL, which a MinHold may have extended.
	renewScript = times + `
look()
local lost = {}
for i, key in ipairs(KEYS) do
  local id, token, value = ARGV[i + 1], ARGV[#KEYS + i + 1], redis.pcall('GET', key)
  local part = type(value) ~= 'string' and redis.pcall('HGET', key, id)
  if value == id .. token then
    live(key, ARGV[1])
  elseif type(part) == 'string' and string.match(part, '%d+$') == token then
    local ends, rest = string.match(part, '^(%d+)( .*)')
    redis.call('HSET', key, id, string.format('%.0f', math.max(ends, now + ARGV[1])) .. rest)
    live(key, ARGV[1])
  else
    lost[#lost + 1] = i
  end
end
return lost`

	// releaseScript removes the ids from their locks and queues. ARGV: the channel prefix; the key
	// prefix; 1 if the server does not know all subscribers; the ids; then each id's remaining
	// MinHold in ms. For that time a placeholder (see minHoldOwner) holds the name
	// with its own token.
	//
	// A lock that becomes free goes to the first waiter that is still subscribed, which skips dead
	// processes. If there are also waiters that cannot receive a handoff, they and the first waiter
	// are only notified, and compete.
	releaseScript = times + `
local channel, prefix, spread, keys = ARGV[1], ARGV[2], ARGV[3] == '1', (#KEYS - 1) / 2
local function draw()
  local last = tonumber(redis.call('GET', KEYS[#KEYS]) or 0)
  return string.format('%.0f', math.max(last + 1, clock[1] * 1000000 + clock[2]))
end
local function keep(key, id, permits, left)
  local token = draw()
  local placeholder = string.gsub(id, '^lockd:(%w+):(%d+):.*', 'lockd:minhold:%1.%2::') -- the same on several servers
  if permits then
    redis.call('HSET', key, placeholder, string.format('%.0f %s %s', now + left, permits, token))
    live(key, left)
  else
    redis.call('SET', key, placeholder .. token, 'PX', left)
  end
  redis.call('SET', KEYS[#KEYS], token)
end
local function pass(key, queue)
  local fields, waiting, others = redis.pcall('HGETALL', queue), {}, false
  for k = 1, #fields, 2 do
    local since, ends, life = string.match(fields[k + 1], '^(%d+) (%d+) (%d+)$')
    if tonumber(ends or 0) <= now then
      redis.call('HDEL', queue, fields[k])
    elseif fields[k] == 'others' then
      others = true
    else
      waiting[#waiting + 1] = {since = tonumber(since), id = fields[k], life = life}
    end
  end
  table.sort(waiting, function(a, b) return a.since < b.since end)
  for _, first in ipairs(waiting) do
    local token = others and '0' or draw()
    local process = string.match(first.id, '^lockd:%w+')
    if redis.call('PUBLISH', channel .. prefix .. process, key .. '\0' .. first.id .. token) > 0 or spread then
      if others then return false end
      redis.call('SET', key, first.id .. token, 'PX', first.life)
      redis.call('SET', KEYS[#KEYS], token)
      redis.call('HDEL', queue, first.id)
      return true
    end
  end
  return false
end
for i = 1, keys do
  local key, queue, id, left = KEYS[i], KEYS[keys + i], ARGV[i + 3], tonumber(ARGV[keys + i + 3])
  local value = redis.pcall('GET', key)
  local part = type(value) ~= 'string' and redis.pcall('HGET', key, id)
  local released, queued = true, redis.call('EXISTS', queue) == 1
  if queued then redis.pcall('HDEL', queue, id) end
  if not now and (queued or left > 0) then look() end
  if type(value) == 'string' and string.sub(value, 1, #id) == id then
    redis.call('DEL', key)
  elseif type(part) == 'string' then
    redis.call('HDEL', key, id)
  else
    released = false
  end
  if released and left > 0 then keep(key, id, part and string.match(part, '^%d+ (%d+)'), left) end
  if part and redis.pcall('HLEN', key) == 1 then redis.call('DEL', key) end
  local free = not part and left == 0 or redis.call('EXISTS', key) == 0
  if released and not (free and queued and pass(key, queue)) then redis.call('PUBLISH', channel .. key, '') end
end
return 0`
)
