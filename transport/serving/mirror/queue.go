package mirror

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/fsm/api"
)

// Clients of the redis:// backend hand a key to the next in their queue, so a busy key is never
// free. The cluster therefore waits in that queue like one more process, with one position for all
// its waiters. docs/internals/stores.md specifies the queue.
//
//   - The position's ID is lockd:CLUSTER:0:mirror:, so it outlasts a waiter and a leader. A key
//     that is handed off to it counts as turn 0, which has ended: the next step replaces or deletes
//     it. No grant relies on a handoff, and its token is not used.
//   - A position and a handoff both expire after positionLife, and a handoff skips a cluster whose
//     leader is not subscribed. So a dead or paused leader delays the queue by at most that time.
//   - If another process is ahead, the cluster does not take the key, even from its own holder.
//     It frees the key and notifies that process, whose next request takes it.
//   - A holder's key is set without regard to the queue.
//
// The queue's key depends on the clients' prefix parameter, which the mirror cannot know. It joins
// the queues of clients that have none, and of those whose prefix is a guarded one.
const (
	queueMark   = "lockd:queue:"    // between a client's prefix and its name for the lock
	channelMark = "lockd:released:" // begins the backend's channels
)

// queues defines the scripts' functions on a name's queues. read must precede the others, and
// reports whether another process is ahead. It fails for an entry that does not parse, which counts
// as the first waiter, and whose key must not be extended.
const queues = `
local clock, now
local function isReserved(name)
  for _, queue in ipairs(name.queues) do
    for _, mark in ipairs({'` + queueMark + `', 'lockd:token', '` + publishedMark + `', '` + counterMark + `'}) do
      if string.sub(name.key, #queue.prefix + 1, #queue.prefix + #mark) == mark then return true end
    end
  end
end
local function look()
  clock = clock or redis.call('TIME')
  now = clock[1] * 1000 + math.floor(clock[2] / 1000)
end
local function parse(id, text)
  local since, ends, ttl, appended = string.match(text, '^(%d+) (%d+) ([1-9]%d*)(.*)$')
  local process = string.match(id, '^(lockd:%w+):[^:]+:.*:$')
  if not since or #ttl > 16 or string.sub(appended .. ' ', 1, 1) ~= ' ' or not process and id ~= 'others' then
    error('its queue has an entry that lockd cannot parse', 0)
  end
  return {id = id, process = process, since = tonumber(since), ends = tonumber(ends), appended = appended}
end
local function read(name)
  local ahead = false
  for _, queue in ipairs(name.queues) do
    local fields = redis.pcall('HGETALL', queue.key)
    if fields.err then error('cannot read its queue: ' .. fields.err, 0) end
    for f = 1, #fields, 2 do
      look()
      local entry = parse(fields[f], fields[f + 1])
      if entry.id == position then
        queue.ours = entry
      elseif entry.ends <= now then
      elseif entry.id == 'others' then
        queue.others = true
      elseif not queue.first or entry.since < queue.first.since then
        entry.channel = '` + channelMark + `' .. queue.prefix .. entry.process
        if redis.call('PUBSUB', 'NUMSUB', entry.channel)[2] > 0 then queue.first = entry end
      end
    end
    ahead = ahead or queue.first and (not queue.ours or queue.first.since < queue.ours.since)
  end
  return ahead
end
local function enter(name) -- or extend the position, but not at every poll
  for _, queue in ipairs(name.queues) do
    look()
    local entry = queue.ours or {since = clock[1] * 1000000 + clock[2], ends = 0, appended = ''}
    if entry.ends - now < positionLife * 2 / 3 then
      local left = redis.call('PTTL', queue.key)
      local value = string.format('%.0f %.0f %s', entry.since, now + positionLife, positionLife)
      redis.call('HSET', queue.key, position, value .. entry.appended)
      if left ~= -1 and left < tonumber(positionLife) then redis.call('PEXPIRE', queue.key, positionLife) end
    end
  end
end
local function leave(name)
  for _, queue in ipairs(name.queues) do
    if queue.ours then redis.call('HDEL', queue.key, position) end
  end
end
local function wake(name) -- the waiters also poll, so a refused message costs only time
  for _, queue in ipairs(name.queues) do
    if queue.first then redis.pcall('PUBLISH', queue.first.channel, name.key .. '\0' .. queue.first.id .. '0') end
    if queue.others then redis.pcall('PUBLISH', '` + channelMark + `' .. name.key, '') end
  end
end
`

// withQueues returns a key's part of a call, including its queues.
func (s *server) withQueues(k key) part {
	keys, lengths := []string{k.name, queueMark + k.name}, "0"
	for _, prefix := range s.guarded {
		if rest, below := strings.CutPrefix(k.name, prefix); below {
			keys = append(keys, prefix+queueMark+rest)
			lengths += " " + strconv.Itoa(len(prefix))
		}
	}
	return part{keys, []any{uint64(k.turn), lengths}}
}

// awaitHandoffs marks the names that are handed off to the cluster, until ctx is done. Polls would
// also find them, but only a subscriber gets a handoff.
func (g *guard) awaitHandoffs(ctx context.Context) {
	if len(g.guarded.prefixes) == 0 {
		return
	}
	process := strings.TrimSuffix(g.own, ":")
	channels := []string{channelMark + process}
	for _, prefix := range g.guarded.prefixes {
		channels = append(channels, channelMark+prefix+process)
	}
	subscribe := func() *redis.PubSub { return g.server.client.Subscribe(ctx, channels...) }
	stay(ctx, subscribe, func(message any, err error) {
		if redis.IsPermissionError(err) {
			err = fmt.Errorf("cannot subscribe, so lockd clients might starve behind redis:// clients: %w", err)
			g.server.contact.fail(err, subscribeRetryMax+failureLife)
		}
		if m, ok := message.(*redis.Message); ok {
			name, _, _ := strings.Cut(m.Payload, "\x00")
			if api.ValidName(name) {
				g.guarded.add(name, mark{handed: true})
			}
		}
	})
}
