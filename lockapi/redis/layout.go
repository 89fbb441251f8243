package redis

import (
	"net/url"
	"regexp"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// The keys and messages are a format, which docs/internals/stores.md specifies. This file has its
// parsers: those of the scripts, and the same for Go.
//
// # Safety
//
// Invariant: a hold or a queue entry that does not parse keeps its name from being granted until
// its key expires. No script deletes it, overwrites it or shortens its key's TTL, and a script that
// updates a value keeps the fields that a later release has appended.
//
// Assumptions:
//
//   - A script changes only what it has parsed. Enforced by numbers and records.
//   - A key's TTL only grows, and one that might have such an entry gets no new TTL. Enforced by
//     times.
//   - No request that such an entry blocks extends its key. Enforced by acquireScript.
//   - A later release appends only what is safe to ignore, and changes lockd:limit to keep readers
//     out, since a reader that joins many others does not read their fields. Left to that release:
//     "Extend a layout" in docs/internals/stores.md.
const (
	// numbers defines number, which returns a text's leading digits and the fields appended to
	// them, or nothing. Every value ends that way. Lua cannot count beyond 16 digits. It also
	// defines counter, which parses the last of KEYS, and count, which then sets it. If that
	// creates the counter, count says so: see newCounter. A store can refuse that undeclared key.
	numbers = `
local function number(text)
  if type(text) ~= 'string' then return end
  local digits, appended = string.match(text, '^(%d+)(.*)$')
  if digits and #digits <= 16 and (appended == '' or string.sub(appended, 1, 1) == ' ') then
    return digits, appended
  end
end
local counted
local function counter()
  counted = redis.call('GET', KEYS[#KEYS])
  local last, appended = number(counted or '0')
  if not last then error('` + badCounter + ` ' .. KEYS[#KEYS]) end
  return last, appended
end
local function count(text)
  if not counted then redis.pcall('SET', KEYS[#KEYS] .. ':new', '', 'PX', 12500) end
  redis.call('SET', KEYS[#KEYS], text)
end
local function tokenOf(value, id) -- if the value is id's exclusive hold
  if type(value) == 'string' and string.sub(value, 1, #id) == id then return number(string.sub(value, #id + 1)) end
end
`
	// records defines the parsers of the hashes' values. Each returns three numbers and the
	// appended fields, or nothing. ownerIn returns the ownerField among appended fields.
	records = `
local function record(text)
  if type(text) ~= 'string' then return end
  local first, second, rest = string.match(text, '^(%d+) (%d+) (.*)$')
  local third, appended = number(rest)
  if third then return first, second, third, appended end
end
local function ownerIn(appended) return string.match(appended, '^ owner=[^ :]*') or '' end
local function waiter(field, text)
  local since, ends, life, appended = record(text)
  local named = field == 'others' or string.match(field, '^lockd:%w+:[^:]+:.*:$')
  if since and named and string.sub(life, 1, 1) ~= '0' then return since, ends, life, appended end -- SET would fail
end
`
)

// numberPattern is number in the scripts.
const numberPattern = `(\d{1,16})(?: .*)?$`

var (
	exclusivePattern = regexp.MustCompile(`(?s)^(lockd:[[:alnum:]]+:[^:]+:.*:)(\d{1,16})(?: [^:]*)?$`)
	limitPattern     = regexp.MustCompile(`(?s)^` + numberPattern)
	sharedPattern    = regexp.MustCompile(`(?s)^(\d+) (\d+) ` + numberPattern)
	// ownerPattern matches an exclusive or a shared hold that has an ownerField.
	ownerPattern = regexp.MustCompile(`(?s)^(?:lockd:.*:|\d+ \d+ )\d+ owner=([^ :]*)(?: [^:]*)?$`)
)

// An ownerField is appended to a hold or a queue entry to show its owner, such as an election's
// candidate, to other processes. It is empty for an owner that lists do not show.
type ownerField string

func ownerFieldOf(owner string) ownerField {
	if admin.ShownOwner(owner) == "" {
		return ""
	}
	return ownerField(" owner=" + url.QueryEscape(owner))
}

// parseOwner returns the owner of a hold that parses, or "" if it shows none.
func parseOwner(value string) string {
	match := ownerPattern.FindStringSubmatch(value)
	if match == nil {
		return ""
	}
	owner, err := url.QueryUnescape(match[1])
	if err != nil || !api.ValidText(owner, api.OwnerSizeMax) {
		return ""
	}
	return owner
}

// parseExclusive parses an exclusive hold, in a key or in a handoff message.
func parseExclusive(value string) (id string, token api.Token, ok bool) {
	match := exclusivePattern.FindStringSubmatch(value)
	if match == nil {
		return "", 0, false
	}
	n, err := strconv.ParseUint(match[2], 10, 64)
	return match[1], api.Token(n), err == nil
}

// parseNumbers returns the numbers that a pattern captures, or nil if the value does not parse.
func parseNumbers(pattern *regexp.Regexp, value string) (all []int64) {
	match := pattern.FindStringSubmatch(value)
	if match == nil {
		return nil
	}
	for _, digits := range match[1:] {
		n, err := strconv.ParseInt(digits, 10, 64)
		if err != nil {
			return nil
		}
		all = append(all, n)
	}
	return all
}
