package history

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

const validAttempt = `{"client":1,"name":"x","from":2,"to":3,"by":"Go","asked":1,"left":4}`

var examples = map[string]Format{
	"":                                    OpsFormat,
	"# {\"why\": 1}\n{\"kind\":\"open\"}": OpsFormat,
	`{"client":1,"from":1,"to":2}`:        HoldsFormat,
	`{"turns":[` + validAttempt + `]}`:    TraceFormat,
	`{"process":1}`:                       JepsenFormat,
	"[\n  {\n    \"f\": \"acquire\"}]":    JepsenFormat,
	"; why\n{:process 1}":                 JepsenFormat,
	"({:process 1})":                      JepsenFormat,
	"#jepsen.history.Op{:process 1}":      JepsenFormat,
}

func TestFormatOf(t *testing.T) {
	for text, want := range examples {
		got, err := FormatOf([]byte(text))
		assert.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
}

// Each of these changes could hide a violation.
func TestMalformedTraces(t *testing.T) {
	const valid = `{"turns":[` + validAttempt + `],"acts":[{"what":"","from":1,"to":2,"kind":"forbidden"}]}`
	_, err := LoadTrace(strings.NewReader(valid))
	require.NoError(t, err)
	for _, c := range []struct{ old, new, want string }{
		{`"acts"`, `"events"`, "unknown field"},
		{`"acts"`, `"turns":[],"acts"`, `"turns" appears twice`},
		{`"to":3`, `"to":9,"to":3`, `"to" appears twice`},
		{`"to":3`, `"to":1`, "from 2 to 1"},
		{`"from":2,`, ``, `"from" is 0`},
		{`"name":"x",`, ``, `needs "name"`},
		{`"asked":1,`, ``, `"asked"`},
		{`"client":1,`, ``, `needs "client"`},
		{`"forbidden"`, `"Forbidden"`, "unknown kind"},
		{`"forbidden"}]}`, `"forbidden"}]}{"turns":[]}`, "more than one"},
		{`"forbidden"}]}`, `"forbidden"}`, "truncated"},
	} {
		_, err := LoadTrace(strings.NewReader(strings.Replace(valid, c.old, c.new, 1)))
		assert.ErrorContains(t, err, c.want)
	}
}

// No input causes a panic, and no accepted hold ends before it begins.
func FuzzLoad(f *testing.F) {
	for text := range examples {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		_, _ = FormatOf(text)
		if h, err := Load(bytes.NewReader(text)); err == nil {
			require.NoError(t, h.Validate())
		}
		holds, _ := LoadHolds(bytes.NewReader(text))
		trace, _ := LoadTrace(bytes.NewReader(text))
		for _, h := range append(holds, trace.Holds()...) {
			require.LessOrEqual(t, h.From, h.To)
		}
	})
}
