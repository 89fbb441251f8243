//go:build external

package differential

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// This file has every exception to the rule that concerns commands.

// A mask removes from a command's reply what two servers need not agree on.
type mask func(words command, reply value) value

// listed has the entries of the reference's list, by their bold words, with the masks that each
// needs. A comment says how the generator stays clear of the others.
var listed = map[string]map[string]mask{
	"`PUBLISH`":                          nil, // there is one node; see also inScript
	"A TTL counts from its commit":       nil, // see author.ttl
	"Keyspace events":                    nil, // no client subscribes to them
	"Each node has its own script cache": nil, // see inTransaction and resetScriptCache
	"A blocked pop fetches its item":     nil, // the clients take turns
	"`INFO`, `HELLO`, `COMMAND`, `CONFIG`, `ROLE`, `READONLY`, `CLUSTER` and `SENTINEL` describe lockd.": {
		"info": onlyType, "hello": maskHello, "command": maskCommand, "config": onlyType, "role": maskRole,
		"cluster": anything, "readonly": anything, "readwrite": anything, "sentinel": anything,
	},
}

// unspecified has the masks for what Redis does not promise: orders, clock readings, a client's
// ID, and the reply to lockd's own command.
var unspecified = map[string]mask{
	"smembers": unordered, "keys": unordered, "scan": maskScan,
	"ttl": reading(time.Second), "expiretime": reading(time.Second),
	"pttl": reading(time.Millisecond), "pexpiretime": reading(time.Millisecond), "time": maskTime,
	"client": maskClient, "lockd.fence": anything,
}

func TestDifferencesAreListed(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/redis-protocol.md")
	require.NoError(t, err)
	_, list, _ := strings.Cut(string(page), "\n## Differences from Redis\n")
	list, _, _ = strings.Cut(list, "\n#")
	var titles []string
	for _, match := range regexp.MustCompile(`(?m)^- (?:\*\*(.+?)\*\*)?`).FindAllStringSubmatch(list, -1) {
		titles = append(titles, match[1])
	}
	require.ElementsMatch(t, titles, slices.Collect(maps.Keys(listed)))
}

// canonicalReply applies a command's mask, if it has one.
func canonicalReply(words command, reply value) value {
	name := strings.ToLower(words[0])
	apply := unspecified[name]
	for _, masks := range listed {
		if masks[name] != nil {
			apply = masks[name]
		}
	}
	if apply == nil || isRefusal(reply) {
		return reply
	}
	return apply(words, reply)
}

func anything(command, value) value { return value{kind: '_'} }

func onlyType(_ command, reply value) value {
	if reply.isError() {
		return reply
	}
	return value{kind: reply.kind}
}

func unordered(_ command, reply value) value { return reply.unordered(1) }

func reading(unit time.Duration) mask {
	return func(_ command, reply value) value { return reply.reading(unit) }
}

func maskScan(_ command, reply value) value {
	if len(reply.items) == 2 {
		reply.items[1] = reply.items[1].unordered(1)
	}
	return reply
}

func maskTime(words command, reply value) value {
	if len(reply.items) == 2 && reply.items[0].kind == '$' {
		reply.items[0] = value{kind: ':', text: reply.items[0].text}.reading(time.Second)
		reply.items[1] = onlyType(words, reply.items[1])
	}
	return reply
}

func maskCommand(words command, reply value) value {
	if words[1] == "GETKEYS" && !reply.isError() {
		return reply
	}
	return anything(words, reply)
}

func maskHello(words command, reply value) value {
	for i := 0; i+1 < len(reply.items); i += 2 {
		if slices.Contains([]string{"version", "id", "modules"}, reply.items[i].text) {
			reply.items[i+1] = onlyType(words, reply.items[i+1])
		}
	}
	return reply
}

func maskRole(words command, reply value) value {
	if len(reply.items) == 3 {
		reply.items[1] = onlyType(words, reply.items[1]) // the replication offset
	}
	return reply
}

func maskClient(words command, reply value) value {
	if words[1] == "ID" {
		return onlyType(words, reply)
	}
	return reply
}

// inScript returns the request for a command that a script calls.
func inScript(words command) request {
	if !strings.EqualFold(words[0], "PUBLISH") {
		return plain(words)
	}
	return request{words, func(reply value) value { return onlyType(words, reply) }}
}

// inTransaction returns a command that can be queued instead of words. If that concerns the script
// cache, it first loads the script, so that it does not matter when the command takes effect.
func (s *sequence) inTransaction(words command) command {
	if !usesScriptCache(words) {
		return words
	}
	if s.send(s.write("load")).refusal != "" {
		return command{"PING"}
	}
	return s.write("loaded")
}

// resetScriptCache follows a refusal, after which only lockd might have the command's script.
func (s *sequence) resetScriptCache(refused command) {
	if usesScriptCache(refused) {
		s.ask(plain(command{"SCRIPT", "FLUSH"}))
	}
}

func usesScriptCache(words command) bool {
	return slices.Contains([]string{"SCRIPT", "EVAL", "EVALSHA"}, words[0])
}
