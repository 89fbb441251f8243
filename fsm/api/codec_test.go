package api_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/test/story"
)

// TestCommandIsStrict: commands with an unknown op or behalf are rejected. Those that must prove a
// session have a secret, others have none.
func TestCommandIsStrict(t *testing.T) {
	c := api.Command{Op: api.OpRelease, Session: 1, Seq: 1, Grant: 1}
	b := api.AppendCommand(nil, &c)
	if err := api.DecodeClientCommand(string(b), &c); err != nil || c.Behalf != api.BehalfSelf || c.HasSecret() {
		t.Fatalf("%+v: got %v; want a command for its own session, without a secret", c, err)
	}
	b[len(b)-1] = byte(api.BehalfEnd)
	err := api.DecodeClientCommand(string(b)+strings.Repeat("\x00", 100), &c)
	assert.ErrorIs(t, err, api.ErrLevel, "an unknown behalf")
	b[0] = byte(api.OpEnd)
	x := codec.Coder[string]{In: string(b), Reads: true}
	api.CodeCommand(&x, new(api.Command))
	if !x.Bad {
		t.Error("an unknown op was decoded")
	}
	for op := api.OpOpen; op < api.OpEnd; op++ {
		proves := op == api.OpOpen || op == api.OpAttach
		if c := (api.Command{Op: op}); c.HasSecret() != proves {
			t.Errorf("%v has a secret: %v", op, c.HasSecret())
		}
		if c := (api.Command{Op: op, Behalf: api.BehalfAnother}); !c.HasSecret() {
			t.Errorf("%v on another's behalf has no secret", op)
		}
	}
}

// TestOutcomeHasOneForm: other encodings of the same outcome are rejected.
func TestOutcomeHasOneForm(t *testing.T) {
	o := api.Outcome{
		Kind: api.OutcomeResponse, Key: api.Key{Class: api.ClassSeq, Session: 1, Seq: 1},
		Result: api.Result{Status: api.StatusOK},
	}
	good := api.AppendOutcome(nil, &o)
	var decoded api.Outcome
	if _, err := api.DecodeOutcome(good, &decoded); err != nil || decoded != o {
		t.Fatalf("got %+v, %v; want %+v", decoded, err, o)
	}
	status := len(good) - 5 // then has, at, index, order
	for name, change := range map[string]func([]byte) []byte{
		"no kind":              func(b []byte) []byte { b[0] = 0; return b },
		"an unknown kind":      func(b []byte) []byte { b[0] = byte(api.OutcomeRecall) + 1; return b },
		"no class":             func(b []byte) []byte { b[1] = 0; return b },
		"an unknown class":     func(b []byte) []byte { b[1] = byte(api.ClassNonce) + 1; return b },
		"no status":            func(b []byte) []byte { b[status] = 0; return b },
		"an unknown status":    func(b []byte) []byte { b[status] = byte(api.StatusEnd); return b },
		"nothing that is rare": func(b []byte) []byte { b[status+1] = api.HasRare; return append(b, 0, 0, 0, 0, 0) },
		"half a token":         func(b []byte) []byte { b[status+1] = api.HasRare; return append(b, 0, 0, 0, 1, 0x80, 0) },
		"an empty place":       func(b []byte) []byte { b[status+1] = api.HasSession; return append(b, 0, 0, 0) },
		"a long zero":          func(b []byte) []byte { b[len(b)-1] = 0x80; return append(b, 0) },
		"over 64 bits": func(b []byte) []byte {
			return append(b[:len(b)-1], 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2)
		},
		"a session over 64 bits": func(b []byte) []byte {
			return slices.Concat(b[:3], bytes.Repeat([]byte{0xff}, 9), []byte{3}, b[4:])
		},
		"an order over 32 bits": func(b []byte) []byte { return append(b[:len(b)-1], 0xff, 0xff, 0xff, 0xff, 0x7f) },
	} {
		if _, err := api.DecodeOutcome(change(slices.Clone(good)), &decoded); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("%s: got %v; want ErrCorrupt", name, err)
		}
	}
}

// A command is corrupt only if it has no key.
func TestDecodeClientCommand(t *testing.T) {
	encoded := func(line string) string {
		c := story.Command(t, line)
		return string(api.AppendCommand(nil, &c))
	}
	release := encoded("s1#2 release g3")
	sender, operands := release[:len(release)-3], release[len(release)-2:] // with the set of fields between them
	for src, want := range map[string]error{
		release: nil, release + "\x00": api.ErrLevel, encoded("s1#2 force x"): api.ErrLevel,
		"\x7f" + release[1:]:     api.ErrLevel,
		release[:len(release)-1]: api.ErrLevel, "\x7f": api.ErrCorrupt,
		sender + "\x80\x80\x40" + operands + "new": api.ErrLevel, // an unknown field
		sender + "\x02" + operands:                 api.ErrLevel, // a field of another op
	} {
		var c api.Command
		if err := api.DecodeClientCommand(src, &c); !errors.Is(err, want) || want != api.ErrCorrupt && c.Key().Seq != 2 {
			t.Errorf("%x: %v with the key %+v, want %v", src, err, c.Key(), want)
		}
	}
	reused := api.Command{Owner: "previous"}
	if err := api.DecodeClientCommand(release, &reused); err != nil || reused.Owner != "" {
		t.Errorf("got %+v, %v; want no owner from the earlier command", reused, err)
	}
	for level, want := range map[api.Level]error{api.LevelLatest: nil, api.LevelLatest + 1: api.ErrLevel} {
		b := api.AppendCommand(nil, &api.Command{Op: api.OpLevel, Level: level})
		if _, _, err := fsm.DecodeCommands(b, nil, nil); !errors.Is(err, want) {
			t.Errorf("level %d: %v", level, err)
		}
	}
	for _, c := range []api.Command{{}, {Op: api.OpWrite, Writes: []api.Write{{Kind: api.WriteKindEnd}}}} {
		if _, _, err := fsm.DecodeCommands(api.AppendCommand(nil, &c), nil, nil); !errors.Is(err, api.ErrCorrupt) {
			t.Errorf("%+v: got %v; want ErrCorrupt", c, err)
		}
	}
}

// An optional field that is zero must be absent, or one command would have two checksums.
func TestCommandHasOneForm(t *testing.T) {
	for _, c := range []api.Command{{Salt: 1}, {Need: 1}, {Converts: 1}, {MaxWaiters: 1}, {MinHold: 1}} {
		c.Op = api.OpAcquire
		b := api.AppendCommand(nil, &c)
		assert.NoError(t, api.DecodeClientCommand(string(b), new(api.Command)))
		b[len(b)-1] = 0
		assert.ErrorIs(t, api.DecodeClientCommand(string(b), new(api.Command)), api.ErrLevel, "a field that is zero")
	}
}
