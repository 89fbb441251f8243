package main

import (
	"encoding/base64"
	"math"
	"strconv"
	"strings"
)

func pick[T any](c *client, all ...T) T { return all[c.IntN(len(all))] }

// key returns a name that the client may lock: usually one of a few contended names, sometimes one
// of very many.
func (c *client) key() string {
	if c.IntN(4) > 0 {
		return c.prefix + strconv.Itoa(c.IntN(8))
	}
	return c.prefix + strconv.Itoa(c.IntN(1_000_000)) + strings.Repeat("x", pick(c, 0, 0, 0, 400))
}

// value returns a string of up to the maximum value size.
func (c *client) value() string { return strings.Repeat("v", pick(c, 0, 1, 1, 10, 10, 1000, 32<<10)) }

// number returns an integer in decimal.
func (c *client) number() string {
	return strconv.FormatInt(pick[int64](c, 0, 1, -1, 2, 10, 1000, 60_000, math.MaxInt32, 1<<53, math.MaxInt64,
		math.MinInt64), 10)
}

// pattern returns a glob pattern for names.
func (c *client) pattern() string {
	return c.prefix + pick(c, "*", "?", "*0", strings.Repeat("*", 30)+"z", strings.Repeat("?", 200), "[0-9]*")
}

// count returns a number of items for a request, usually small.
func (c *client) count(most int) int { return 1 + c.IntN(pick(c, 2, 2, 2, most)) }

func encoded(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
