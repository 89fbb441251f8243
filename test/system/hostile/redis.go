package main

import (
	"fmt"
	"strconv"
	"strings"
)

// encode encodes a Redis command.
func encode(words ...string) []byte {
	b := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		b = fmt.Appendf(b, "$%d\r\n%s\r\n", len(word), word)
	}
	return b
}

func (c *client) redisLogin() []byte {
	if c.authToken == "" {
		return nil
	}
	return encode("AUTH", c.authToken)
}

// redisCommands are command templates. K is a key, V a value, N a number and P a pattern. A final
// word in brackets is repeated.
var redisCommands = strings.Split(strings.TrimSpace(`
GET K
SET K V NX PX N
SET K V XX GET KEEPTTL
SET K V
APPEND K V
GETRANGE K N N
INCRBY K N
DEL [K]
EXISTS [K]
MGET [K]
MSET [K V]
MSETNX [K V]
RENAME K K
PEXPIRE K N
PERSIST K
TYPE K
HSET K [V V]
HGETALL K
HINCRBY K V N
LPUSH K [V]
LRANGE K N N
LREM K N V
LTRIM K N N
RPOPLPUSH K K
BLPOP K 0
BLPOP K K K 1
SADD K [V]
SMEMBERS K
ZADD K [N V]
ZRANGEBYSCORE K -inf +inf WITHSCORES
ZREMRANGEBYRANK K N N
KEYS P
SCAN 0 MATCH P COUNT N
MULTI
EXEC
DISCARD
WATCH [K]
SUBSCRIBE [K]
PSUBSCRIBE [P]
UNSUBSCRIBE
PUBLISH K V
CLIENT TRACKING ON
SELECT N
COMMAND
INFO
CLUSTER SLOTS
PING V`), "\n")

// commandSizeMax leaves room for one more value within a node's command size limit.
const commandSizeMax = 160 << 10

func sizeOf(words []string) (size int) {
	for _, word := range words {
		size += len(word) + 16
	}
	return size
}

// redisCommand returns a command with extreme arguments.
func (c *client) redisCommand() []byte {
	form, repeated, _ := strings.Cut(pick(c, redisCommands...), "[")
	var words []string
	add := func(form string) {
		for _, word := range strings.Fields(form) {
			words = append(words, c.word(word))
		}
	}
	add(form)
	repeated = strings.TrimSuffix(repeated, "]")
	if repeated != "" {
		for n := c.count(400); n > 0 && sizeOf(words) < commandSizeMax; n-- {
			add(repeated)
		}
	}
	return encode(words...)
}

func (c *client) word(form string) string {
	switch form {
	case "K":
		return c.key()
	case "V":
		return c.value()
	case "N":
		return c.number()
	case "P":
		return c.pattern()
	default:
		return form
	}
}

// scriptCommand returns EVAL with a script that no lock client sends.
func (c *client) scriptCommand() []byte {
	words := []string{"EVAL", c.script(), "", c.value(), c.number()}
	keys := c.count(20)
	words[2] = strconv.Itoa(keys)
	args := words[3:]
	words = words[:3:3]
	for range keys {
		words = append(words, c.key())
	}
	return encode(append(words, args...)...)
}
