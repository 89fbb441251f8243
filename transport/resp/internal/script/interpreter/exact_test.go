package interpreter_test

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
	"github.com/lockd-io/lockd/transport/resp/internal/script/interpreter"
)

// gopher-lua 1.1.2 by itself gives another reply for most of these scripts, without an error.
func TestWhereGopherLuaDiffers(t *testing.T) {
	recorded, err := os.ReadFile("testdata/recorded.txt")
	require.NoError(t, err)
	for paragraph := range strings.SplitSeq(string(recorded), "\n\n") {
		if strings.HasPrefix(paragraph, "#") {
			continue
		}
		script, want, _ := strings.Cut(paragraph, "\n")
		got, err := json.Marshal(datatest.Plain(eval(t, datatest.World{}, script, nil, nil)))
		require.NoError(t, err)
		assert.JSONEq(t, want, string(got), script)
	}
}

func requireRefusal(t *testing.T, err error, about string) {
	t.Helper()
	var refusal data.Error
	require.ErrorAs(t, err, &refusal, about)
	require.True(t, refusal.IsRefusal(), refusal)
	require.Contains(t, refusal, about)
}

// A script that catches errors must not continue with a value that differs from Redis's.
//
//fault:lua-catches-refusal
func TestWhatCannotBeExactEndsTheScript(t *testing.T) {
	for statement, about := range map[string]string{
		"local x = bit":                              "bit (line 2)",
		"math.random()":                              "math.random",
		"local x = math.log(2)":                      "logarithm",
		"local x = 2 ^ 0.3":                          "a power",
		"local x = tostring(0 / 0)":                  "NaN",
		"local x = ('a'):rep(2 ^ 32)":                "so large a number",
		"local x = ('%x'):format(-1)":                "unsigned",
		"local x = getmetatable('')":                 "metatable",
		"local t, n = {}, 0 t[-n] = 1":               "-0",
		"next(redis)":                                "listing a library",
		"redis.setresp(3)":                           "setresp",
		"xpcall(error, error)":                       "an error handler",
		"local t = {} t[2] = 1 local x = #t":         "holes",
		"local t = {1, nil, 3} t.x = 1 local x = #t": "holes",
		"local t = {('a'):rep(50):byte(1, 50)} t.x = #t t[9] = nil local x = #t": "holes",
		"local function f() f() end f()":                                         "nested this deeply",
		"local function f() pcall(f) end f()":                                    "nested this deeply",
		"table.sort({1, 1, 1, 1}, rawequal)":                                     "sorting",
	} {
		s, err := interpreter.Compile("pcall(function()\n"+statement+" end) redis.call('del', 'k')", "sum")
		require.NoError(t, err)
		_, err = interpreter.New().Run(s, nil, nil, func([]string) (any, error) {
			t.Errorf("a command ran after %s", statement)
			return nil, nil
		})
		requireRefusal(t, err, about)
	}
}

func TestRefusedReplies(t *testing.T) {
	for script, about := range map[string]string{
		"return {{map = {}}}":            "RESP3",
		"local t = {} t[1] = t return t": "nested this deeply",
	} {
		err, _ := eval(t, datatest.World{}, script, nil, nil).(error)
		requireRefusal(t, err, about)
	}
}

func TestCompile(t *testing.T) {
	for script, about := range map[string]string{
		"#!lua flags=no-writes\nreturn 1":              "flags",
		"for k in next, {}, nil, 4 do end":             "three expressions",
		"local goto = 1":                               "goto",
		"return {0, -0}":                               "-0",
		"return " + strings.Repeat("x .. ", 300) + "x": "this many",
	} {
		_, err := interpreter.Compile(script, "sum")
		requireRefusal(t, err, about)
	}
	for _, invalid := range []string{"return (", "break", "goto x", "return function() return ... end", "return 1e+x"} {
		_, err := interpreter.Compile(invalid, "sum")
		require.Error(t, err, invalid)
		require.NotErrorAs(t, err, new(data.Error), invalid)
	}
	assert.Equal(t, int64(1), eval(t, datatest.World{}, "#!lua flags=allow-oom,no-cluster\nreturn 1", nil, nil))
}
