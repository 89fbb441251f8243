package mirror

// Each script is idempotent, so a lost reply is harmless. So is a failure, which Redis does not
// roll back: no script publishes a message, and the caller retries all of its keys.

// turnOf is the preamble of the key scripts. It returns a value's turn if this cluster wrote it.
// ARGV[1] is the prefix of the cluster's values. Any other value or key type belongs to another
// client.
const turnOf = `
local own = ARGV[1]
local function turnOf(value)
  if type(value) == 'string' and string.sub(value, 1, #own) == own then
    return tonumber(string.sub(value, #own + 1))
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
// which Redis would refuse when out of memory.
const takeScript = turnOf + `
local responses = {}
for i, key in ipairs(KEYS) do
  local value, turn = redis.pcall('GET', key), ARGV[i + 2]
  local before = turnOf(value)
  if not value then
    responses[i] = 1
  elseif before and before < tonumber(turn) then
    responses[i] = 2
  elseif value == own .. turn then
    responses[i] = 3
  else
    responses[i] = 4
  end
  if responses[i] < 3 then
    redis.call('SET', key, own .. turn, 'PX', ARGV[2])
  elseif responses[i] == 3 and redis.call('PTTL', key) < tonumber(ARGV[2]) then
    redis.call('PEXPIRE', key, ARGV[2])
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

// publishScript writes the hashes of names, unless they reflect a later log entry. ARGV: the TTL in
// ms, then for each key the entry's index, the number of holders, and the latest holder's label,
// owner and token. A free name keeps its last holder's token.
const publishScript = `
local written = 0
for i, key in ipairs(KEYS) do
  local at = 5 * i - 3
  local last = redis.pcall('HGET', key, 'index')
  if type(last) ~= 'table' and (tonumber(last or 0) <= tonumber(ARGV[at])) then
    redis.call('HSET', key, 'index', ARGV[at], 'holders', ARGV[at + 1], 'label', ARGV[at + 2], 'owner', ARGV[at + 3])
    if ARGV[at + 4] ~= '0' then
      redis.call('HSET', key, 'token', ARGV[at + 4])
    end
    redis.call('PEXPIRE', key, ARGV[1])
    written = written + 1
  end
end
return written`
