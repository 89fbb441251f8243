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
//   - lockd:token:TOKEN:KEY is a Redlock reader's claim to a token: see claimTTL. Its value is a
//     digest of the id, since a key that holds an id is listed as a lock.
//
// In a Redis Cluster, the queue and counter keys also contain a hash tag.
//
// Each script is isolated and idempotent, but one that fails is not rolled back. A full server
// refuses a script's first write if that needs memory, and an ACL can refuse any call. So a script
// writes the counter before a token, a successor before it deletes a holder, and publishes last.
//
// acquireScript and releaseScript take the lock keys, their queues in the same order, and then the
// counter. Each begins with a short path for the common case, which has the same effect as the rest
// of the script would: TestShortPaths compares them.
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
	// handoff defines draw, which issues the next token, and pass, which every script that frees a
	// lock or finds it free calls. The last three of ARGV are the channel prefix, the key prefix,
	// and 1 if the server does not know all subscribers.
	//
	// pass gives the lock to the first waiter that is still subscribed, which skips dead processes,
	// and returns 'handed'. If there are also waiters that cannot receive a handoff, it only
	// notifies the first waiter, which competes with them, and returns 'notified'. It returns
	// nothing if no waiter is ahead of caller, which is an id, 'others' or ''.
	handoff = `
local channel, prefix, spread = ARGV[#ARGV - 2], ARGV[#ARGV - 1], ARGV[#ARGV] == '1'
local function draw()
  local last = tonumber(redis.call('GET', KEYS[#KEYS]) or 0)
  local token = string.format('%.0f', math.max(last + 1, clock[1] * 1000000 + clock[2]))
  redis.call('SET', KEYS[#KEYS], token)
  return token
end
local function pass(key, queue, caller)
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
  if others and caller == 'others' then return end
  table.sort(waiting, function(a, b) return a.since < b.since end)
  for _, first in ipairs(waiting) do
    if first.id == caller then return end
    local process = channel .. prefix .. string.match(first.id, '^lockd:%w+')
    if spread or redis.call('PUBSUB', 'NUMSUB', process)[2] > 0 then
      local token = others and '0' or draw()
      if not others then
        redis.call('SET', key, first.id .. token, 'PX', first.life)
        redis.call('HDEL', queue, first.id)
      end
      redis.call('PUBLISH', process, key .. '\0' .. first.id .. token)
      return others and 'notified' or 'handed'
    end
  end
end
`
	// acquireFree is acquireScript for one exclusive lock without a key, a queue or a given token.
	acquireFree = `
if #KEYS == 3 and ARGV[7] == '-1' and ARGV[3] == '0' and redis.call('EXISTS', KEYS[1], KEYS[2]) == 0 then
  local clock, last = redis.call('TIME'), redis.call('GET', KEYS[3]) or 0
  local token = string.format('%.0f', math.max(last + 1, clock[1] * 1000000 + clock[2]))
  redis.call('SET', KEYS[3], token)
  redis.call('SET', KEYS[1], ARGV[1] .. token, 'PX', ARGV[2])
  return {0, token}
end`
	// releaseUnwanted is releaseScript for one exclusive hold without a queue or a MinHold. It
	// still publishes, because Redlock's waiters are in no queue.
	releaseUnwanted = `
if #KEYS == 3 and ARGV[2] == '0' and redis.call('EXISTS', KEYS[2]) == 0 then
  local value = redis.pcall('GET', KEYS[1])
  if type(value) == 'string' and string.sub(value, 1, #ARGV[1]) == ARGV[1] then
    redis.call('DEL', KEYS[1])
    if ARGV[3] ~= '' then redis.call('PUBLISH', ARGV[3] .. KEYS[1], '') end
    return 0
  end
end`
	// acquireScript sets all locks or none. ARGV: the id; the TTL in ms; the first token or 0; what
	// to enqueue for a busy lock (the id, 'others' or ''), and for how many ms; for how many ms a
	// reader claims a given token, or 0; each lock's limit (limitOf) and permits; then handoff's.
	// It returns 0 and the tokens, or the index of the first conflicting lock, the reason, that
	// lock's limit and the last token.
	acquireScript = acquireFree + times + handoff + `
look()
local id, life, who, keys = ARGV[1], ARGV[2], ARGV[4], (#KEYS - 1) / 2
local tokens = {}
local function claimOf(i) -- the key with which lock i claims its token, if it must
  if ARGV[6] == '0' or ARGV[5 + 2 * i] ~= '0' then return end
  return string.format('%s:%.0f:%s', KEYS[#KEYS], ARGV[3] + i - 1, KEYS[i])
end
local function awaited(i, limit) -- the obstacle to a lock that has no holder
  local passed = pass(KEYS[i], KEYS[keys + i], who)
  return passed and (passed == 'handed' and limit > 0 and 'kind' or 'busy')
end
local function obstacle(i)
  local key, limit, permits = KEYS[i], tonumber(ARGV[5 + 2 * i]), tonumber(ARGV[6 + 2 * i])
  local claim = claimOf(i) and redis.call('GET', claimOf(i))
  if claim and claim ~= redis.sha1hex(id) then return 'busy' end
  local value = redis.pcall('GET', key)
  if not value then return awaited(i, limit) end
  if type(value) == 'string' then
    if limit < 0 and string.sub(value, 1, #id) == id then
      tokens[i] = string.sub(value, #id + 1)
      return
    end
    return limit > 0 and string.sub(value, 1, 6) == 'lockd:' and 'kind' or 'busy'
  end
  local there = redis.pcall('HGET', key, 'lockd:limit')
  if type(there) ~= 'string' then return 'busy' end
  -- A new reader can always join readers. It scans only to drop dead ones: 8 fields on average.
  if limit == 0 and there == '0' and clock[2] % redis.call('HLEN', key) >= 8 and not redis.call('HGET', key, id) then
    return
  end
  local taken, fields = 0, redis.call('HGETALL', key)
  for k = 1, #fields, 2 do
    local ends, of, token = string.match(fields[k + 1], '^(%d+) (%d+) (%d+)$')
    if not ends then -- it is the limit
    elseif fields[k] == id then
      tokens[i] = token
    elseif tonumber(ends) <= now then
      redis.call('HDEL', key, fields[k])
    else
      taken = taken + of
    end
  end
  there = tonumber(there)
  if taken == 0 then
    if tokens[i] then return end
    redis.call('DEL', key)
    return awaited(i, limit)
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
for i = 1, keys do
  if not tokens[i] then
    tokens[i] = string.format('%.0f', next)
    last, next = math.max(last, next), next + 1
  end
end
redis.call('SET', KEYS[#KEYS], string.format('%.0f', last))
local response = {0}
for i = 1, keys do
  local key, limit, permits = KEYS[i], ARGV[5 + 2 * i], ARGV[6 + 2 * i]
  if limit == '-1' then
    redis.call('SET', key, id .. tokens[i], 'PX', life)
    if who == id then redis.pcall('HDEL', KEYS[keys + i], id) end -- or it could regain a lost lock unnoticed
  else
    redis.call('HSET', key, 'lockd:limit', limit, id, string.format('%.0f %s %s', now + life, permits, tokens[i]))
    live(key, life)
    if claimOf(i) then redis.call('SET', claimOf(i), redis.sha1hex(id), 'PX', ARGV[6]) end
  end
  response[i + 1] = tokens[i]
end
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
    live(key, ARGV[1])
    redis.call('HSET', key, id, string.format('%.0f', math.max(ends, now + ARGV[1])) .. rest)
  else
    lost[#lost + 1] = i
  end
end
return lost`

	// releaseScript removes the ids from their locks and queues. ARGV: the ids; each id's remaining
	// MinHold in ms; then handoff's. During a MinHold, a placeholder (see minHoldOwner) holds the
	// name with its own token.
	releaseScript = releaseUnwanted + times + handoff + `
local keys = (#KEYS - 1) / 2
local function keep(key, id, permits, left)
  local token = draw()
  local placeholder = string.gsub(id, '^lockd:(%w+):(%d+):.*', 'lockd:minhold:%1.%2::') -- the same on several servers
  if permits then
    redis.call('HSET', key, placeholder, string.format('%.0f %s %s', now + left, permits, token))
    live(key, left)
  else
    redis.call('SET', key, placeholder .. token, 'PX', left)
  end
end
for i = 1, keys do
  local key, queue, id, left = KEYS[i], KEYS[keys + i], ARGV[i], tonumber(ARGV[keys + i])
  local value = redis.pcall('GET', key)
  local part = type(value) ~= 'string' and redis.pcall('HGET', key, id)
  local whole = type(value) == 'string' and string.sub(value, 1, #id) == id
  local released, queued = whole or type(part) == 'string', redis.call('EXISTS', queue) == 1
  if queued or left > 0 then
    redis.pcall('HDEL', queue, id) -- a full server accepts this write, and then all later ones
    if not now then look() end
  end
  if released and left > 0 then keep(key, id, part and string.match(part, '^%d+ (%d+)'), left) end
  if type(part) == 'string' then
    redis.call('HDEL', key, id)
  elseif whole and left == 0 then
    redis.call('DEL', key)
  end
  if part and redis.pcall('HLEN', key) == 1 then redis.call('DEL', key) end
  local free = not part and left == 0 or redis.call('EXISTS', key) == 0
  if released and channel ~= '' and not (free and queued and pass(key, queue, '') == 'handed') then
    redis.call('PUBLISH', channel .. key, '')
  end
end
return 0`
)
