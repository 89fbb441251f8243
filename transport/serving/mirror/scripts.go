package mirror

// Each script is idempotent, so a lost reply is harmless. So is a failure, which Redis does not
// roll back: the caller retries the name.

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

// publishScript writes the hashes of names, unless they reflect a later entry of the same cluster's
// log. KEYS: the counter, then the hashes. ARGV: the TTL in ms, the cluster, then eight fields for
// each hash. A free name keeps its last holder's token. Each result is 1 if the hash was written,
// and the counter follows them. A retry increments that again, which is harmless.
//
// An exclusive lock's token does not fall when a guest leaves its older host behind, or a fence
// would admit the guests before it again. Tokens are compared as text: Lua would round them.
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
  local last = redis.call('HMGET', key, 'cluster', 'index', 'token')
  if not (last[1] and last[2] and string.match(last[2], '^%d+$')) then
    if redis.call('PTTL', key) ~= -2 then return 'its hash has no cluster and index that lockd can parse' end
  elseif last[1] == ARGV[2] and tonumber(last[2]) > tonumber(index) then
    return 0
  elseif last[1] == ARGV[2] and mode == 'exclusive' and last[3] and
      (#token < #last[3] or #token == #last[3] and token < last[3]) then
    token = last[3]
  end
  redis.call('HSET', key, 'cluster', ARGV[2], 'index', index, 'holders', holders, 'label', label,
    'owner', owner, 'mode', mode, 'permits', permits, 'limit', limit, unpack(token ~= '0' and {'token', token} or {}))
  redis.call('PEXPIRE', key, ARGV[1])
  return 1
end)
table.insert(results, count)
return results`

// probeScript runs publishScript on keys that are no lock's, and leaves none behind. KEYS: a
// counter, then hashes. It repeats the GET, whose errors that script takes for a foreign counter.
const probeScript = `
local function publish(KEYS, ARGV)` + publishScript + ` end
redis.set_repl(redis.REPL_NONE) -- spares an idle server's append-only file and replicas
redis.call('GET', KEYS[1])
for i = 2, #KEYS do
  local result = publish({KEYS[1], KEYS[i]}, {'0', '', '0', '0', '0', '', '', '', '0', '0'})[1]
  if type(result) == 'string' then error(result, 0) end
end
return 1`
