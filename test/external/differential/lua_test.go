//go:build external

package differential

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var (
	differences = flag.Int("differences", 1, "how many differing Lua programs to collect and shrink before failing")
	topic       = flag.String("topic", "program", "the rule of the Lua grammar from which programs start")
)

const grammarFiles = "testdata/lua/grammar/*.txt"

// addresses matches what tostring returns for a reference.
var addresses = regexp.MustCompile(`\b(table|function|userdata): (0x[0-9a-f]+)`)

// script returns the input that runs a script. Client 0 speaks RESP2, and client 1 RESP3.
func script(client int, text string) input {
	return input{
		client:   client,
		commands: []command{{"EVAL", text, "3", "k1", "k2", "k3", "me", "you", "100000000", "2"}},
		canonical: func(_ int, reply value) value {
			reply.text = addresses.ReplaceAllString(reply.text, "$1")
			return reply
		},
	}
}

// withPrelude returns a function that runs a program after prelude.lua, on an empty keyspace.
func (c *comparison) withPrelude() func(client int, text string) outcome {
	prelude, err := os.ReadFile("testdata/lua/prelude.lua")
	require.NoError(c.t, err)
	return func(client int, text string) outcome {
		c.clear()
		o := c.compare(script(client, string(prelude)+text))
		if strings.Contains(o.refusal, "the script was stopped") {
			c.t.Logf("%s\n%s", text, o.refusal)
			c.connect(2, 3) // the node throttles that connection's scripts from now on
		}
		return o
	}
}

// TestLuaPrograms compares generated programs, and shrinks those that differ.
func TestLuaPrograms(t *testing.T) {
	g := parseGrammar(t, readLines(t, grammarFiles))
	require.Contains(t, g, *topic)
	c := start(t, 1)
	run := c.withPrelude()
	found := map[string]string{} // reports, by program
	for n, differing := 0, 0; n < *inputs && differing < *differences; n++ {
		r, client := random(n), n%2
		program := g.expand(r, *topic, nil, 30+r.IntN(200))
		o := run(client, program.String())
		c.tally.add(o)
		if o.difference == "" {
			continue
		}
		differing++
		g.shrink(program, func(text string) bool {
			shorter := run(client, text)
			if shorter.difference != "" {
				o = shorter
			}
			return shorter.difference != ""
		})
		found[program.String()] = fmt.Sprintf("program %d, RESP%d, after prelude.lua:\n%v\n%s",
			n, 2+client, program, o.difference)
	}
	shortestFirst := func(a, b string) int { return cmp.Or(len(a)-len(b), strings.Compare(a, b)) }
	for _, text := range slices.SortedFunc(maps.Keys(found), shortestFirst) {
		t.Errorf("-seed=%d, %s", *seed, found[text])
	}
	c.report(0.6)
}

// TestLuaStatements compares handwritten programs, most of which have differed before.
func TestLuaStatements(t *testing.T) {
	c := start(t, 1)
	for _, text := range readLines(t, "testdata/lua/statements.txt") {
		for client := range 2 {
			c.clear()
			o := c.compare(script(client, text))
			c.tally.add(o)
			if o.difference != "" {
				t.Errorf("RESP%d: %s\n%s", 2+client, text, o.difference)
				break
			}
		}
	}
	c.report(0.6)
}

// TestLuaIdioms requires that lockd accepts what lock scripts commonly do: on a free key, on the
// client's own key, and on another client's.
func TestLuaIdioms(t *testing.T) {
	c := start(t, 1)
	for n, text := range parseGrammar(t, readLines(t, "testdata/lua/idioms.txt")).all("idiom") {
		for _, holder := range []string{"", "me", "you"} {
			c.clear()
			if holder != "" {
				c.checkAccepted(input{commands: []command{{"SET", "k1", holder, "EX", "500000"}}})
			}
			c.checkAccepted(script(n%2, text))
		}
	}
}

// checkAccepted is like check, but a refusal fails the test. On a very busy host, a script can
// exceed its time, so only a repeated refusal counts.
func (c *comparison) checkAccepted(in input) {
	c.t.Helper()
	var refusal string
	for range 3 {
		refusal = c.check(in).refusal
		if refusal == "" {
			return
		}
	}
	c.t.Errorf("%s\nis refused: %s", c.describe(in), refusal)
}

// TestLuaNames requires that the grammar uses every name of Redis's Lua that lockd accepts.
func TestLuaNames(t *testing.T) {
	const listNames = `
		local names = {}
		for name, value in pairs(_G) do
			names[#names + 1] = name
			for field in pairs(type(value) == 'table' and value ~= _G and value or {}) do
				names[#names + 1] = name .. '.' .. field
			end
		end
		return names`
	c := start(t, 1)
	templates := strings.Join(readLines(t, grammarFiles), "\n")
	names := c.redis.inspectors[0].inspect(command{"EVAL", listNames, "0"})[0].items
	require.Greater(t, len(names), 100)
	for _, name := range names {
		o := c.compare(script(0, "return type("+name.text+")"))
		assert.Empty(t, o.difference, name.text)
		// Only lockd gets the call, because some functions change Redis's settings.
		if o.refusal == "" && !isRefusal(script(0, "pcall("+name.text+")").ask(c.lockd)[0]) {
			used := regexp.MustCompile(`[^.\w]` + regexp.QuoteMeta(name.text) + `\b`).MatchString(templates)
			assert.True(t, used, "lockd accepts %s: add templates for it to %s", name.text, grammarFiles)
		}
	}
}
