package fsm

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestShownValues: views show a short value unchanged, and truncate a long one without splitting a
// character. A node still has the whole value.
func TestShownValues(t *testing.T) {
	long := func(unit string) string { return strings.Repeat(unit, api.ValueSizeMax/len(unit)) }
	for value, want := range map[string]string{
		"":                                    "",
		"token":                               "token",
		"\x00hash \"a\" \"b\"":                "hash \"a\" \"b\"",
		"\xff\x00é":                           `"\xff\x00\u00e9"`,
		long("x")[:api.ShownSizeMax]:          long("x")[:api.ShownSizeMax],
		long("x"):                             long("x")[:api.ShownSizeMax-3] + "…",
		long("é"):                             long("é")[:api.ShownSizeMax-4] + "…",
		"x" + long("é")[2:]:                   "x" + long("é")[:api.ShownSizeMax-4] + "…",
		long("\xff"):                          `"` + long(`\xff`)[:api.ShownSizeMax-8] + `"…`,
		long("\x80"):                          `"` + long(`\x80`)[:api.ShownSizeMax-8] + `"…`,
		"\xff" + long("🔒")[4:]:                `"\xff` + long(`\U0001f512`)[:127*10] + `"…`,
		long("x")[:api.ShownSizeMax] + "\xff": long("x")[:api.ShownSizeMax-3] + "…",
	} {
		s := New()
		s.Watch(true)
		s.Apply(1, 1, &Entry{Term: 1, Commands: []api.Command{{Op: api.OpOpen, Nonce: api.Nonce{Hi: 1}, TTL: api.Hour}, {
			Op: api.OpWrite, Session: 1, Seq: 1,
			Writes: []api.Write{{Name: "a", Kind: api.WritePut, Value: value}},
		}}})
		holders, list := s.View().Lock("a").Holders, s.Carried()
		if len(holders) != 1 || len(s.Changes()) != 1 || len(list) != 1 || holders[0].Value != value {
			t.Fatalf("%.40q: %d holders, %d changes, %d carried", value, len(holders), len(s.Changes()), len(list))
		}
		for _, shown := range []string{holders[0].Owner, s.Changes()[0].Owner, list[0].Holder.Owner} {
			if shown != want || len(shown) > api.ShownSizeMax || !utf8.ValidString(shown) {
				t.Errorf("%.40q with %d bytes: %d bytes are shown, want %d: %.40q", value, len(value), len(shown), len(want), shown)
			}
		}
	}
}
