package main

import (
	"strconv"
	"strings"
)

// script returns a Lua script of nested loops around statements that use CPU time and memory,
// change shared state, or write keys. Most scripts finish quickly.
func (c *client) script() string {
	var b strings.Builder
	b.WriteString("local all, text, n = {}, ARGV[1], 0\n")
	for range c.count(4) {
		c.block(&b, 0)
	}
	b.WriteString("return " + pick(c, "1", "n", "#all", "text", "all", "{KEYS, ARGV}", "redis.status_reply('OK')", "nil"))
	return b.String()
}

func (c *client) block(b *strings.Builder, depth int) {
	switch most := pick(c, "3", "100", "100", "10000", "1e9"); {
	case depth < 3 && c.IntN(3) == 0:
		b.WriteString("for i = 1, " + most + " do\n")
		for range c.count(3) {
			c.block(b, depth+1)
		}
		b.WriteString("end\n")
	case depth == 0 && c.IntN(50) == 0:
		b.WriteString("while true do n = n + 1 end\n")
	default:
		b.WriteString(c.statement() + "\n")
	}
}

func (c *client) statement() string {
	key := "KEYS[" + strconv.Itoa(1+c.IntN(2)) + "] or KEYS[1]"
	return pick(c,
		"n = n + 1",
		"all[#all + 1] = n",
		"all[#all + 1] = text .. n",
		"if #text < 1e6 then text = text .. text end",
		"shared = (shared or 0) + 1; all[shared] = shared",
		"string.len = function() return 0 end",
		"redis.call('set', "+key+", n)",
		"redis.call('get', "+key+")",
		"redis.call('append', "+key+", 'xxxxxxxxxx')",
		"redis.call('rpush', "+key+", n)",
		"redis.pcall('incr', "+key+")",
		"redis.call('del', "+key+")",
		"redis.pcall('get', 'not in KEYS')",
		"redis.call('publish', "+key+", n)",
		"redis.sha1hex(text)",
		"cjson.encode(ARGV)",
		"table.sort(all, function(a, b) return tostring(a) < tostring(b) end)",
		"error('enough')",
	)
}
