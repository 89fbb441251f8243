//go:build external

package interpreter_test

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

var duration = flag.Duration("duration", 10*time.Second, "for how long TestGenerated compares scripts")

// TestGenerated runs random scripts in sequence, and compares the replies and keys with a Redis
// server's.
func TestGenerated(t *testing.T) {
	server := redistest.Start(t, false)
	client := redis.NewClient(&redis.Options{Addr: server.Address, Protocol: 2})
	defer client.Close()
	seed, n := rand.Uint64(), 0
	keys, arguments := []string{"k0", "k1", "k2"}, []string{"me", "you", "100000", "2"}
	w := datatest.World{}
	for until := time.Now().Add(*duration); time.Now().Before(until); n++ {
		if n%50 == 0 {
			client.FlushAll(t.Context())
			clear(w)
		}
		text := (&author{Rand: rand.New(rand.NewPCG(seed, uint64(n)))}).script()
		want := datatest.Result(client.Eval(t.Context(), text, keys, arguments[0], arguments[1], arguments[2], arguments[3]))
		got := datatest.Plain(eval(t, w, text, keys, arguments))
		for _, key := range keys {
			look := fmt.Sprintf("local k = '%s' local t = redis.call('type', k).ok if t == 'string' then return {t, "+
				"redis.call('get', k)} elseif t == 'hash' then return {t, redis.call('hgetall', k)} "+
				"elseif t == 'list' then return {t, redis.call('lrange', k, 0, -1)} elseif t == 'zset' then return {t, "+
				"redis.call('zrange', k, 0, -1, 'withscores')} end return {t, redis.call('scard', k)}", key)
			want, got = []any{want, datatest.Result(client.Eval(t.Context(), look, nil))},
				[]any{got, datatest.Plain(eval(t, w, look, nil, nil))}
		}
		if got, want := shown(got), shown(want); got != want {
			t.Fatalf("seed %d, script %d:\n%s\n%s\nRedis:\n%s", seed, n, text, got, want)
		}
	}
	t.Log(n, "scripts")
}

var addresses = regexp.MustCompile(`table: 0x[0-9a-f]+`)

// shown formats a value without process-specific addresses.
func shown(v any) string { return addresses.ReplaceAllString(fmt.Sprintf("%#v", v), "table") }

// An author generates scripts that resemble lock clients': calls, and branches on their results.
type author struct {
	*rand.Rand
	locals, depth int // local variables in scope; current nesting depth
}

// usual lists typical lock client calls. K is a key, V any value, and T a TTL that outlasts the
// test.
var usual = strings.Split(
	`get K|set K V|set K V,'NX','PX',T|set K V,'xx','px',T|set K V,'keepttl'|setnx K V|psetex K T,V|getset K V|getdel K|strlen K|append K V|incr K|decr K|incrby K V|mget K,K|msetnx K,V,K V|
del K|unlink K,K|exists K|exists K,K|type K|expire K T|pexpire K T|persist K|rename K,K|hset K V,V|hset K V,V,V,V|hsetnx K V,V|hget K V|hexists K V|hincrby K V,V|hdel K V|hlen K|hgetall K|hkeys K|hmget K V,V|
rpush K V|lpush K V,V|lpop K|rpop K|llen K|lindex K V|lrange K 0,-1|lrem K 0,V|ltrim K 0,V|rpoplpush K,K|sadd K V|srem K V|sismember K V|scard K|zadd K V,V|zrem K V|zcard K|zscore K V|zrank K V|zincrby K V,V|
zrange K 0,-1|zrangebyscore K '-inf','+inf'|zremrangebyscore K '-inf',V|zremrangebyrank K 0,V|zcount K V,V`, "|")

func (a *author) pick(all ...string) string { return all[a.IntN(len(all))] }

func (a *author) script() string {
	return a.block() + "return " + a.pick(a.value(), "{"+a.value()+", "+a.value()+"}")
}

// block generates statements in their own scope.
func (a *author) block() string {
	var b strings.Builder
	a.depth++
	for range 1 + a.IntN(4) {
		b.WriteString(a.statement())
	}
	a.depth--
	return b.String()
}

func (a *author) statement() string {
	switch n := a.IntN(10); {
	case n < 4:
		value := a.value()
		a.locals++
		return fmt.Sprintf("local v%d = %s\n", a.locals, value)
	case n < 7 || a.depth > 3:
		return a.call() + "\n"
	case n == 7:
		return "for i = 1, #KEYS do " + strings.ReplaceAll(a.inner(), "KEYS[1]", "KEYS[i]") + "end\n"
	case n == 8:
		return "if " + a.value() + " then " + a.inner() + "else " + a.inner() + "end\n"
	}
	return "if " + a.value() + " then return " + a.value() + " end\n"
}

func (a *author) inner() string {
	outside := a.locals
	defer func() { a.locals = outside }()
	return a.block()
}

func (a *author) call() string {
	name, rest, _ := strings.Cut(strings.TrimSpace(a.pick(usual...)), " ")
	var b strings.Builder
	for _, c := range strings.ReplaceAll(rest, " ", ",") {
		switch c {
		case 'K':
			b.WriteString(a.pick("KEYS[1]", "KEYS[1]", "KEYS[2]", "KEYS[3]"))
		case 'V':
			b.WriteString(a.pick("ARGV[1]", "ARGV[2]", "ARGV[4]", "1", "-1", a.value()))
		case 'T':
			b.WriteString(a.pick("ARGV[3]", "tonumber(ARGV[3])", "'200000'"))
		default:
			b.WriteRune(c)
		}
	}
	return fmt.Sprintf("redis.%s('%s', %s)", a.pick("call", "call", "pcall"), name, b.String())
}

func (a *author) value() string {
	a.depth++
	defer func() { a.depth-- }()
	if a.locals > 0 && a.IntN(3) == 0 {
		return fmt.Sprint("v", 1+a.IntN(a.locals))
	}
	if a.depth > 4 {
		return a.pick("KEYS[1]", "ARGV[1]", "ARGV[2]", "1", "0", "'x'", "false", "2.5")
	}
	switch a.IntN(9) {
	case 0:
		return "tonumber(" + a.value() + ")"
	case 1:
		return "tostring(" + a.value() + ")"
	case 2:
		return "(" + a.value() + " == " + a.value() + ")"
	case 3:
		return "(" + a.value() + " and " + a.value() + " or " + a.value() + ")"
	case 4:
		return "(" + a.value() + " .. ':' .. " + a.value() + ")"
	case 5:
		return "((tonumber(" + a.value() + ") or 0) + 1)"
	case 6:
		return "not " + a.value()
	}
	return a.call()
}
