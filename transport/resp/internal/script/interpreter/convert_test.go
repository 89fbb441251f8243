package interpreter_test

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
	"github.com/lockd-io/lockd/transport/resp/internal/script/interpreter"
)

// The replies, shown as JSON, were recorded from Redis 7.0.
func TestRecordedReplies(t *testing.T) {
	for _, c := range []struct{ script, want string }{
		{`return {KEYS[1], ARGV[1], ARGV[2], #KEYS}`, `["k","me","3",1]`},
		{`return {1, 2.9, 'a', true, false, {3}, nil, 4}`, `[1,2,"a",1,null,[3]]`},
		{`return {ok = 'FINE'}`, `"FINE"`},
		{`return {err = 'BUSY held'}`, `"error BUSY"`},
		{`return redis.status_reply('FINE').ok`, `"FINE"`},
		{`return redis.error_reply('MY error')`, `"error MY"`},
		{`error('no')`, `"error ERR"`},
		{`error({err = 'MY error'})`, `"error MY"`},
		{`return undefined`, `"error ERR"`},
		{`return redis.undefined == nil`, `1`},
		{`return redis.sha1hex('a')`, `"86f7e437faa5a7fce15d1ddcb9eaeaea377667b8"`},
		{`return {redis.LOG_DEBUG, redis.LOG_VERBOSE, redis.LOG_NOTICE, redis.LOG_WARNING}`, `[0,1,2,3]`},
		{`redis.log(redis.LOG_DEBUG, 'x') redis.setresp(2) return redis.replicate_commands()`, `1`},
		{`return redis.call('get', 'k') == false`, `1`},
		{`return redis.call('set', 'k', 'v').ok`, `"OK"`},
		{`return redis.call('incrby', 'k', 1e15) + 1`, `1000000000000001`},
		{`redis.call('set', 'k', 0.1) return redis.call('get', 'k')`, `"0.10000000000000001"`},
		{`redis.call('hset', 'k', 'a', 1) return redis.call('hgetall', 'k')`, `["a","1"]`},
		{`redis.call('set', 'k', 'v') return redis.call('mget', 'none', 'k')`, `[null,"v"]`},
		{`redis.call('set', 'k', 'v') redis.call('llen', 'k') return 1`, `"error WRONGTYPE"`},
		{`redis.call('set', 'k', 'v') return redis.pcall('llen', 'k').err:sub(1, 9)`, `"WRONGTYPE"`},
		{`return redis.call()`, `"error ERR"`},
		{`return redis.call('get', {})`, `"error ERR"`},
		{`local n = 0 for i = ARGV[2], '1', '-1' do n = n * 10 + i end return n`, `321`},
		{`return (function() for i = 1, 2 do for j = '7', '8' do return j end end end)()`, `7`},
		{`return cjson.encode({true, 1.5, 'a/b', cjson.null, {a = 1}})`, `"[true,1.5,\"a\\/b\",null,{\"a\":1}]"`},
		{`return #cjson.encode('<')`, `3`},
		{`return cjson.encode(type)`, `"error ERR"`},
		{`return cjson.decode('[true, 2, "x", [3]]')`, `[1,2,"x",[3]]`},
		{`return cjson.decode('{"a": null}').a == cjson.null`, `1`},
		{`return cjson.decode('{')`, `"error ERR"`},
		{`local t = {3, 1} table.insert(t, 2) table.sort(t) return table.concat(t, '-')`, `"1-2-3"`},
		{`for k, v in pairs({a = 1}) do return {k, v} end`, `["a",1]`},
		{`return {math.floor(1.5), math.ceil(1.5), math.max(1, 3), select('#', unpack(ARGV))}`, `[1,2,3,2]`},
	} {
		reply := eval(t, datatest.World{}, c.script, []string{"k"}, []string{"me", "3"})
		got, err := json.Marshal(datatest.Plain(reply))
		require.NoError(t, err)
		if string(got) != c.want {
			t.Errorf("%s: got %s, want %s", c.script, got, c.want)
		}
	}
}

func TestScriptCannotCatchAnAbort(t *testing.T) {
	s, err := interpreter.Compile("pcall(redis.call, 'get', 'a') pcall(redis.call, 'get', 'b') return 1", "sum")
	require.NoError(t, err)
	calls := 0
	_, err = interpreter.New().Run(s, nil, nil, func([]string) (any, error) {
		calls++
		return nil, data.ErrCostly
	})
	require.ErrorIs(t, err, data.ErrCostly)
	require.Equal(t, 1, calls, "a command ran after the abort")
}
