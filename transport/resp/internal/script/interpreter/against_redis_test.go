//go:build external

package interpreter_test

import (
	"fmt"
	"reflect"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

// TestIdioms runs common acquire, release and renewal scripts on a free key, the client's own key
// and another client's.
func TestIdioms(t *testing.T) {
	server := redistest.Start(t, false)
	client := redis.NewClient(&redis.Options{Addr: server.Address, Protocol: 2})
	defer client.Close()
	for _, text := range idioms() {
		for _, value := range []string{"", "me", "you"} {
			client.FlushAll(t.Context())
			w := datatest.World{}
			if value != "" {
				client.Set(t.Context(), "k", value, time.Hour)
				w["k"] = data.Key{Held: true, Value: value, Left: time.Hour}
			}
			want := datatest.Result(client.Eval(t.Context(), text, []string{"k"}, "me", "20000"))
			got := datatest.Plain(eval(t, w, text, []string{"k"}, []string{"me", "20000"}))
			if !reflect.DeepEqual(got, want) {
				t.Errorf("%s\nkey %q: %#v, Redis %#v", text, value, got, want)
			}
			now, _ := client.Get(t.Context(), "k").Result()
			left, _ := client.PTTL(t.Context(), "k").Result()
			if k := w["k"]; k.Value != now && k.Value[0] != 0 || (left-k.Left).Abs() > 5*time.Second && left > 0 {
				t.Errorf("%s\nkey %q became %+v, in Redis %q for %v", text, value, k, now, left)
			}
		}
	}
}

func idioms() []string {
	var all []string
	mine := []string{
		"redis.call('get', KEYS[1]) == ARGV[1]", `(redis.call("GET",KEYS[1])==ARGV[1])`,
		"ARGV[1] == redis.call('get', KEYS[1])", "not (redis.call('get', KEYS[1]) ~= ARGV[1])",
		"tostring(redis.call('get', KEYS[1])) == tostring(ARGV[1])",
	}
	does := []string{
		"redis.call('del', KEYS[1])", "redis.call('unlink', KEYS[1])", "redis.call('pexpire', KEYS[1], ARGV[2])",
		"redis.call('pexpire', KEYS[1], tonumber(ARGV[2]))",
		"redis.call('expire', KEYS[1], ARGV[2] / 1000)", "redis.call('set', KEYS[1], ARGV[1], 'PX', ARGV[2])",
		"redis.call('set', KEYS[1], ARGV[1], 'XX', 'PX', ARGV[2])",
		"redis.call('psetex', KEYS[1], ARGV[2], ARGV[1])",
	}
	for _, m := range mine {
		for _, d := range does {
			all = append(all,
				fmt.Sprintf("if %s then return %s else return 0 end", m, d),
				fmt.Sprintf("if %s then %s return 1 end return 0", m, d),
				fmt.Sprintf("if %s then return %s end return false", m, d),
				fmt.Sprintf("if %s then %s return true end", m, d),
				fmt.Sprintf("local ok = %s; if not ok then return {err='BUSY already held'} end; local r = %s; "+
					"return {r, 'x', false, 2}", m, d),
				fmt.Sprintf("return %s and %s or 0", m, d))
		}
	}
	return append(all,
		"local owner = redis.call('get', KEYS[1]) if owner == false then return -1 end if owner ~= ARGV[1] then return -2 "+
			"end return redis.call('del', KEYS[1])",
		"if redis.call('setnx', KEYS[1], ARGV[1]) == 1 then redis.call('pexpire', KEYS[1], ARGV[2]) "+
			"return 1 else return 0 end",
		"return redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2])",
		"local r = redis.call('set', KEYS[1], ARGV[1], 'NX', 'PX', ARGV[2]) if r then return r.ok end return "+
			"redis.call('get', KEYS[1])",
		"if redis.call('exists', KEYS[1]) == 0 then redis.call('hset', KEYS[1], ARGV[1], 1) redis.call('pexpire', KEYS[1], "+
			"ARGV[2]) return nil end return redis.call('pttl', KEYS[1]) > 0",
		"for i, key in ipairs(KEYS) do if redis.call('exists', key) == 1 then return 0 end end for i, key in ipairs(KEYS) "+
			"do redis.call('set', key, ARGV[1], 'px', ARGV[2]) end return #KEYS",
		"local ok, e = pcall(function() error('x') end) return {tostring(ok), type(e)}",
		"return redis.pcall('hget', KEYS[1], 'x')", "return redis.call('hget', KEYS[1], 'x')",
		"error('no')", "x = 1", "return y", "return {1, 2.9, 'a', nil, 4}", "return cjson.encode({a = ARGV[1]})",
		"return cjson.decode('{\"a\": [1, 2]}').a[2]",
		"return redis.sha1hex('a')", "return string.format('%s:%d', ARGV[1], ARGV[2])",
		"return ARGV[1] .. ':' .. 3", "return redis.status_reply('FINE')", "return redis.error_reply('MY error')",
		"return tostring(math.floor(ARGV[2] / 3))", "return #ARGV + #KEYS", "return redis.call('nosuch')",
		"return redis.call('get')", "return redis.call('get', {})",
		"local n = 0 for i = ARGV[2], '20002' do n = n + i end return n",
		"for i = 'x', 2 do end", "local n = 0 for i = 3, '1', '-1' do n = n * 10 + i end return n",
		"local t = {} for w in string.gmatch('a,b,c', '[^,]+') do t[#t + 1] = w end return t",
		"return 3 == 3", "return {ok = 'X'}", "return {false, 1}", "return tonumber('x')", "return 1e15",
		"local a = ARGV[1]:upper():rep(3, '-') return a", "return select('#', unpack(ARGV))",
		"return redis.call('incrbyfloat', KEYS[1], 1.5)", "return (redis.call('time')[1] + 0) > 1000000",
	)
}
