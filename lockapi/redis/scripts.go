package redis

// The scripts read and write the keys that docs/internals/stores.md specifies, with the parsers of
// layout.go. A token is at least fsm.FloorAt of the server's time, so tokens increase even if the
// counter is lost, or if the program moves to another backend.
//
// Each script is isolated and idempotent, but one that fails is not rolled back. A full server
// refuses a script's first write if that needs memory, and an ACL can refuse any call. So a script
// writes the counter before a token, a successor before it deletes a holder, and publishes last.
//
// acquireScript and releaseScript take the lock keys, their queues in the same order, and then the
// counter. Each begins with a short path for the common case, which has the same effect as the rest
// of the script would: TestShortPaths compares them.
const (
	// scale defines tokenAfter, which returns the token that follows last, given the reply of TIME.
	// The floor is fsm.FloorAt: TestTokenScale compares them. It ignores a clock that would take it
	// near 2^53, where adding 1 to a Lua number has no effect. Format a token with %.0f, because
	// Lua's own conversion keeps only 14 digits.
	scale = `
local function tokenAfter(last, clock)
  local floor = 2^49 + ((clock[1] - 1767225600) * 1000000 + clock[2]) * 8
  if floor < 2^49 or floor > 2^53 - 2^48 then floor = 0 end
  return math.max(last + 1, floor)
end
`
	// times defines helpers that read the server's clock and extend a key's TTL. left is the key's
	// PTTL from before the script wrote it: -2 for a new key, and -1 for one that must not expire.
	times = `
local function live(key, life, left)
  left = left or redis.call('PTTL', key)
  if left ~= -1 and left < tonumber(life) then redis.call('PEXPIRE', key, life) end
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
	// notifies the first waiter, which competes with them, and returns 'notified'. If it cannot
	// parse an entry, which might be the first, it returns 'unparsable'. It returns nothing if no
	// waiter is ahead of caller, which is an id, 'others' or ''.
	handoff = `
local channel, prefix, spread = ARGV[#ARGV - 2], ARGV[#ARGV - 1], ARGV[#ARGV] == '1'
local function draw()
  local last, appended = counter()
  local token = string.format('%.0f', tokenAfter(last, clock))
  count(token .. appended)
  return token
end
local function channelOf(id) return channel .. prefix .. (string.match(id, '^lockd:%w+') or '') end
local function listens(id) -- as far as this server can tell
  return spread or redis.pcall('PUBSUB', 'NUMSUB', channelOf(id))[2] ~= 0
end
local function dequeue(queue, id, entry)
  if not entry or waiter(id, entry) then redis.pcall('HDEL', queue, id) end
end
local function pass(key, queue, caller)
  local fields, waiting, others = redis.pcall('HGETALL', queue), {}, false
  if fields.err then return 'unparsable' end
  for k = 1, #fields, 2 do
    local since, ends, life, appended = waiter(fields[k], fields[k + 1])
    if not since then
      return 'unparsable'
    elseif tonumber(ends) <= now then
      redis.call('HDEL', queue, fields[k])
    elseif fields[k] == 'others' then
      others = true
    else
      waiting[#waiting + 1] = {since = tonumber(since), id = fields[k], life = life, owner = ownerIn(appended)}
    end
  end
  if others and caller == 'others' then return end
  table.sort(waiting, function(a, b) return a.since < b.since end)
  for _, first in ipairs(waiting) do
    if first.id == caller then return end
    local process = channelOf(first.id)
    if spread or redis.call('PUBSUB', 'NUMSUB', process)[2] > 0 then
      local token = others and '0' or draw()
      if not others then
        redis.call('SET', key, first.id .. token .. first.owner, 'PX', first.life)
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
  local last, appended = counter()
  local token = string.format('%.0f', tokenAfter(last, redis.call('TIME')))
  count(token .. appended)
  redis.call('SET', KEYS[1], ARGV[1] .. token .. ARGV[9], 'PX', ARGV[2])
  return {0, token}
end`
	// releaseUnwanted is releaseScript for one exclusive hold without a queue or a MinHold. It
	// still publishes, because Redlock's waiters are in no queue.
	releaseUnwanted = `
if #KEYS == 3 and ARGV[2] == '0' and redis.call('EXISTS', KEYS[2]) == 0 then
  local token = tokenOf(redis.pcall('GET', KEYS[1]), ARGV[1])
  if token then
    redis.call('DEL', KEYS[1])
    if ARGV[3] ~= '' then redis.call('PUBLISH', ARGV[3] .. KEYS[1], '') end
    return {token}
  end
end`
	// acquireScript sets all locks or none. ARGV: the id; the TTL in ms; the first token, or 0, or
	// asker.stale negated; what to enqueue for a busy lock (the id, 'others' or ''), and for how
	// many ms; for how many ms a reader claims a given token, or 0; each lock's limit (limitOf) and
	// permits; an ownerField; asker.waited in microseconds, or ''; then handoff's. It returns 0 and
	// the tokens, or the index of the first conflicting lock, the reason, that lock's limit, the
	// last token, and 1 if it has queued a process that is not subscribed.
	acquireScript = numbers + scale + acquireFree + records + times + handoff + `
look()
local id, life, who, keys = ARGV[1], ARGV[2], ARGV[4], (#KEYS - 1) / 2
local tokens, suffixes = {}, {} -- of the locks that id already holds, and what is appended to them
local joins = {} -- the locks whose hash exists
local stalled -- a queue entry that does not parse blocks the request, so its key must expire
local function owned(appended) -- with this request's owner
  appended = appended or ''
  return ARGV[#ARGV - 4] .. string.sub(appended, #ownerIn(appended) + 1)
end
local function claimOf(i) -- the key with which lock i claims its token, if it must
  if ARGV[6] == '0' or ARGV[5 + 2 * i] ~= '0' then return end
  return string.format('%s:%.0f:%s', KEYS[#KEYS], ARGV[3] + i - 1, KEYS[i])
end
local function behindWriter(i) -- lock i is read, and a live process has waited longer to write it
  local waited = tonumber(ARGV[#ARGV - 3])
  if not waited or ARGV[5 + 2 * i] ~= '0' or redis.call('EXISTS', KEYS[keys + i]) == 0 then return end
  local fields = redis.pcall('HGETALL', KEYS[keys + i])
  for k = 1, #fields, 2 do
    local since, ends = waiter(fields[k], fields[k + 1])
    if since and fields[k] ~= 'others' and tonumber(ends) > now and
        since + waited <= clock[1] * 1000000 + clock[2] and listens(fields[k]) then
      return true
    end
  end
end
local function awaited(i, limit) -- the obstacle to a lock that has no holder
  local behind = behindWriter(i)
  local passed = pass(KEYS[i], KEYS[keys + i], behind and '' or who)
  stalled = passed == 'unparsable'
  if behind and passed == 'notified' then return 'writer' end
  return passed and (passed == 'handed' and limit > 0 and 'kind' or 'busy')
end
local function scan(i) -- drops dead holds; returns the others' permits, if any, and whether all parse
  local taken, parsed, fields = nil, true, redis.call('HGETALL', KEYS[i])
  for k = 1, #fields, 2 do
    local ends, of, token, appended = record(fields[k + 1])
    if fields[k] == 'lockd:limit' then -- not a hold
    elseif not ends then
      parsed = false
    elseif fields[k] == id then
      tokens[i], suffixes[i] = token, appended
    elseif tonumber(ends) <= now then
      redis.call('HDEL', KEYS[i], fields[k])
    else
      taken = (taken or 0) + of
    end
  end
  return taken, parsed
end
local function foreign(key) return redis.call('PTTL', key) < 0 and 'data' or 'foreign' end
local function obstacle(i)
  local key, limit, permits = KEYS[i], tonumber(ARGV[5 + 2 * i]), tonumber(ARGV[6 + 2 * i])
  local claim = claimOf(i) and redis.pcall('GET', claimOf(i))
  if claim and claim ~= redis.sha1hex(id) then return 'busy' end
  local value = redis.pcall('GET', key)
  if not value then return awaited(i, limit) end
  if type(value) == 'string' then
    tokens[i], suffixes[i] = tokenOf(value, id)
    if limit < 0 and tokens[i] then return end
    if string.sub(value, 1, 6) ~= 'lockd:' then return foreign(key) end
    return limit > 0 and number(string.match(value, '^lockd:%w+:[^:]+:.*:(.*)$')) and 'kind' or 'busy'
  end
  local stated = redis.pcall('HGET', key, 'lockd:limit')
  if type(stated) ~= 'string' then return foreign(key) end
  local there = number(stated)
  if not there then return 'busy' end
  there, joins[i] = tonumber(there), true
  local behind = there == 0 and behindWriter(i)
  -- Any other reader can join readers. It scans only to drop dead ones: 8 fields on average.
  if limit == 0 and there == 0 and not behind and
      clock[2] % redis.call('HLEN', key) >= 8 and not redis.call('HGET', key, id) then
    return
  end
  local taken, parsed = scan(i)
  if not parsed and not tokens[i] then
    return 'busy' -- even for a reader, which would keep the key from expiring
  elseif not taken then
    if tokens[i] then return end
    redis.call('DEL', key)
    joins[i] = false
    return awaited(i, limit)
  elseif (there > 0) ~= (limit > 0) then
    return 'kind'
  elseif limit > 0 and there ~= limit then
    return 'limit', there
  elseif limit < 0 or limit > 0 and taken + permits > limit then
    return 'busy'
  elseif behind and not tokens[i] then
    return 'writer'
  end
end
local function enter(queue) -- or extend the entry
  local entry, left = redis.pcall('HGET', queue, who), redis.call('PTTL', queue)
  local since, ends, _, appended = waiter(who, entry)
  if entry and not since then return end
  since = since or string.format('%.0f', clock[1] * 1000000 + clock[2])
  ends = string.format('%.0f', math.max(tonumber(ends or 0), now + ARGV[5]))
  redis.call('HSET', queue, who, since .. ' ' .. ends .. ' ' .. life .. owned(appended))
  if not stalled then live(queue, ARGV[5], left) end
end
for i = 1, keys do
  local why, there = obstacle(i)
  local queued = why and why ~= 'kind' and why ~= 'limit' and who ~= ''
  if queued then enter(KEYS[keys + i]) end
  if why then return {i, why, there or 0, (counter()), queued and not listens(id) and 1 or 0} end
end
local last, appended = counter()
local next = tonumber(ARGV[3])
if next < 0 and tonumber(tokens[1] or 0) == -next then tokens = {} end
if next > 0 then tokens = {} else next = tokenAfter(last, clock) end
for i = 1, keys do
  if not tokens[i] then
    tokens[i] = string.format('%.0f', next)
    last, next = math.max(tonumber(last), next), next + 1
  end
end
count(string.format('%.0f', last) .. appended)
local response = {0}
for i = 1, keys do
  local key, queue, limit, permits = KEYS[i], KEYS[keys + i], ARGV[5 + 2 * i], ARGV[6 + 2 * i]
  local tail = tokens[i] .. owned(suffixes[i])
  if limit == '-1' then
    redis.call('SET', key, id .. tail, 'PX', life)
    local entry = who == id and redis.pcall('HGET', queue, id)
    if entry then dequeue(queue, id, entry) end -- or it could regain a lost lock unnoticed
  else
    local part = string.format('%.0f %s ', now + life, permits) .. tail
    if joins[i] then
      redis.call('HSET', key, id, part)
      live(key, life)
    else
      redis.call('HSET', key, 'lockd:limit', limit, id, part)
      live(key, life, -2)
    end
    if claimOf(i) then redis.call('SET', claimOf(i), redis.sha1hex(id), 'PX', ARGV[6]) end
  end
  response[i + 1] = tokens[i]
end
return response`

	// renewScript extends holds and returns the indexes of the keys that their ids no longer hold.
	// ARGV: the TTL in ms, the ids, then their tokens. A key with another token was lost, and set
	// again by a delayed request. It never shortens a TTL, which a MinHold may have extended.
	renewScript = numbers + records + times + `
look()
local lost = {}
for i, key in ipairs(KEYS) do
  local id, token, value = ARGV[i + 1], ARGV[#KEYS + i + 1], redis.pcall('GET', key)
  local part = type(value) ~= 'string' and redis.pcall('HGET', key, id)
  local ends, _, held = record(part)
  if tokenOf(value, id) == token then
    live(key, ARGV[1], math.max(redis.call('PTTL', key), 0)) -- without a TTL, it would outlast a crash
  elseif held == token then
    redis.call('HDEL', key, 'lockd:none') -- a full server accepts this write, and then the others
    live(key, ARGV[1])
    local later = string.format('%.0f', math.max(tonumber(ends), now + ARGV[1]))
    redis.call('HSET', key, id, later .. string.sub(part, #ends + 1))
  else
    lost[#lost + 1] = i
  end
end
return lost`

	// releaseScript removes the ids from their locks and queues. ARGV: the ids; each id's remaining
	// MinHold in ms; then handoff's. During a MinHold, a placeholder (see minHoldOwner) holds the
	// name with its own token. It returns the token with which each id held its lock, or 0.
	releaseScript = numbers + releaseUnwanted + scale + records + times + handoff + `
local keys, found = (#KEYS - 1) / 2, {}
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
  local fields = type(value) ~= 'string' and redis.pcall('HMGET', key, id, 'lockd:limit') or {}
  local whole = tokenOf(value, id)
  local _, permits, part = record(fields[1])
  found[i] = whole or part or '0'
  local released, queued = whole or permits, redis.call('EXISTS', queue) == 1
  local entry = queued and redis.pcall('HGET', queue, id)
  if queued or left > 0 then
    -- A full server accepts this write, and then all later ones.
    dequeue(queue, id, entry)
    if not now then look() end
  end
  if released and left > 0 then keep(key, id, permits, left) end
  if permits then
    redis.call('HDEL', key, id)
    if number(fields[2]) and redis.call('HLEN', key) == 1 then redis.call('DEL', key) end
  elseif whole and left == 0 then
    redis.call('DEL', key)
  end
  local free = not permits and left == 0 or redis.call('EXISTS', key) == 0
  if released and channel ~= '' and not (free and queued and pass(key, queue, '') == 'handed') then
    redis.call('PUBLISH', channel .. key, '')
  elseif entry and channel ~= '' and redis.pcall('HEXISTS', queue, 'others') == 1 then
    redis.pcall('PUBLISH', channel .. key, '') -- readers might have waited behind it
  end
end
return found`
)
