package interpreter_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
	"github.com/lockd-io/lockd/transport/resp/internal/script/interpreter"
)

// eval runs a script on the keys.
func eval(t testing.TB, w datatest.World, text string, keys, arguments []string) any {
	t.Helper()
	s, err := interpreter.Compile(text, "sum")
	if err != nil {
		return data.Error("ERR " + err.Error())
	}
	tx := w.Begin()
	reply, err := interpreter.New().Run(s, keys, arguments, func(words []string) (any, error) { return tx.Run(words...) })
	if err != nil {
		return err
	}
	w.Commit(tx)
	return reply
}

// Libraries are read-only, and functions that load code or access files are absent.
func TestRefused(t *testing.T) {
	for _, text := range []string{
		"string.rep = nil", "string.x = 1", "setmetatable(_G, nil)", "x = 1", "redis.call = nil",
		"getmetatable('').__index = nil", "return load('return 1')", "return io", "return os.time()",
		"return debug", "return require('os')", "return dofile('/dev/null')", "for i = 'x', 2 do end",
		"return setmetatable(redis, {})",
	} {
		if reply, failed := eval(t, datatest.World{}, text, nil, nil).(data.Error); !failed {
			t.Errorf("%s: got %v; want an error", text, reply)
		}
	}
}

// Lock clients' typical string operations stay well within the limits.
func TestUsual(t *testing.T) {
	for text, want := range map[string]any{
		"return ('lock:{job}:5f0c-12:34'):match('^lock:{(.-)}:(%x+)%-%d+:%d+$')":                "job",
		"return ('a,b,c'):rep(100):gsub(',', function() return ';' end):sub(1, 4)":              "a;b;",
		"return ('key 1'):gsub('%d', {['1'] = 'one'}) .. ''":                                    "key one",
		"return ('k'):rep(5000):find('.-', 1, true) == nil and 'none'":                          "none",
		"return string.format('%5.2f%% [%s]', 1.5, 'x')":                                        " 1.50% [x]",
		"local n = 0 for word in ('a b c'):gmatch('[^ ]+') do n = n + 1 end return tostring(n)": "3",
		"local t = cjson.decode('{\"a\":[1,2,{\"b\":null}]}') return cjson.encode(t.a)":         `[1,2,{"b":null}]`,
	} {
		if got := eval(t, datatest.World{}, text, nil, nil); got != want {
			t.Errorf("%s: %v, not %v", text, got, want)
		}
	}
}

func BenchmarkRelease(b *testing.B) {
	s, err := interpreter.Compile("if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', "+
		"KEYS[1]) else return 0 end", "sum")
	require.NoError(b, err)
	i := interpreter.New()
	keys, arguments := []string{"k"}, []string{"1234567890"}
	b.ReportAllocs()
	for b.Loop() {
		tx := data.Tx{Read: func(string) (data.Key, error) {
			return data.Key{Held: true, Value: arguments[0]}, nil
		}, Clock: time.Now}
		if reply, err := i.Run(s, keys, arguments, func(words []string) (any, error) { return tx.Run(words...) }); reply !=
			int64(1) || err != nil {
			b.Fatalf("got %v, %v; want the reply 1", reply, err)
		}
	}
}
