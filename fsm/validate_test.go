package fsm

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/internal/testing/assert"
)

// A command exactly at a limit is valid and can be read from the log. One beyond it is rejected.
func TestValidateAtLimits(t *testing.T) {
	text := func(n int) string { return strings.Repeat("x", n) }
	writes := func(c *Command, n int) {
		c.Writes = nil
		for i := range n {
			c.Writes = append(c.Writes, Write{Name: strconv.Itoa(i), Kind: WritePut})
		}
	}
	const acquire, write, recover = "s1#1 acquire x", "s1#1 write x put=v", "recover r epoch=2"
	for _, row := range []struct {
		command string
		limit   int
		set     func(c *Command, n int)
	}{
		{acquire, IdentitySizeMax, func(c *Command, n int) { c.Identity = text(n) }},
		{acquire, SpecsMax, func(c *Command, n int) { c.Specs = names(n, Shared) }},
		{acquire, WithinMax, func(c *Command, n int) { c.Within = make([]GrantRef, n) }},
		{acquire, 0, func(c *Command, n int) { c.Wait = WaitMax + Duration(n) }},
		{acquire, 0, func(c *Command, n int) { c.MaxHold = MaxHoldMax + Duration(n) }},
		{acquire, 0, func(c *Command, n int) { c.MinHold = MaxHoldMax + Duration(n) }},
		{acquire + " for=s2", int(behalfEnd) - 1, func(c *Command, n int) {
			c.Behalf = Behalf(n)
			if c.Behalf != BehalfAnother {
				c.For, c.MaxHold = 0, Hour
			}
		}},
		{"s1#1 store x", 0, func(c *Command, n int) { c.Op += Op(n) * (opEnd - c.Op) }},
		{acquire + " job=x", 0, func(c *Command, n int) { c.Job.Every = JobIntervalMax + Duration(n) }},
		{acquire + " job=x", RunWhySizeMax, func(c *Command, n int) { c.Job.Why = text(n) }},
		{"s1#1 release g1 result=failed", RunOutputSizeMax, func(c *Command, n int) { c.Job.End.Output = text(n) }},
		{"s1#1 store x", WithinMax, func(c *Command, n int) { c.Within = make([]GrantRef, n) }},
		{"s1#1 extend g1", 0, func(c *Command, n int) { c.MaxHold = MaxHoldMax + Duration(n) }},
		{"s1#1 keyspace look 1", KeyspaceSizeMax, func(c *Command, n int) { c.Body = text(n) }},
		{"confirm x turn=1", 0, func(c *Command, n int) { c.MaxHold = GuardHoldMax + Duration(n) }},
		{"confirm x turn=1", 0, func(c *Command, n int) { c.Since = Instant(-n) }},
		{"recover r", 0, func(c *Command, n int) { c.Nonce.Lo = uint64(n) }},
		{"recover r", 0, func(c *Command, n int) { c.MaxHold = Forever + Duration(n) }},
		{"s1#1 store x", NameSizeMax, func(c *Command, n int) { c.Specs[0].Name = text(n) }},
		{"s1#1 write x say=v y put=v", NameSizeMax, func(c *Command, n int) { c.Writes[1].Name = text(n) }},
		{"guard x", SpecsMax, func(c *Command, n int) { c.Specs = names(n, 0) }},
		{recover, int(epochMax), func(c *Command, n int) { c.Past.Epoch = Epoch(n) }},
		{recover, clustersMax, func(c *Command, n int) { c.Past.Clusters = make([]string, n) }},
		{recover, clusterSizeMax, func(c *Command, n int) { c.Past.Clusters = []string{text(n)} }},
		{recover, 0, func(c *Command, n int) { c.MaxHold = MaxHoldMax + Duration(n) }},
		{write, WritesMax, writes},
		{write, KeyspaceSizeMax, func(c *Command, n int) {
			writes(c, 4)
			for i := range c.Writes {
				c.Writes[i].Identity, c.Writes[i].Value = "i", text((n+i)/4-writeOverhead-2)
			}
		}},
		{write, ValueSizeMax, func(c *Command, n int) { c.Writes[0].Value = text(n) }},
		{write, IdentitySizeMax, func(c *Command, n int) { c.Writes[0].Identity = text(n) }},
		{write, 0, func(c *Command, n int) { c.Writes[0].TTL = KeyTTLMax + Duration(n) }},
		{write, int(writeEnd) - 1, func(c *Command, n int) { c.Writes[0].Kind = WriteKind(n) }},
		{"s1#1 write x say=v", ChannelSizeMax, func(c *Command, n int) { c.Writes[0].Name = text(n) }},
	} {
		c := parseCommand(t, row.command)
		row.set(&c, row.limit)
		_, _, err := DecodeCommands(AppendCommand(nil, &c), nil, nil)
		if r := c.Validate(LevelLatest); r.Status != 0 || err != nil {
			t.Errorf("%s at the limit %d: %+v, %v", row.command, row.limit, r, err)
		}
		row.set(&c, row.limit+1)
		if c.Validate(LevelLatest).Status == 0 {
			t.Errorf("%s is valid beyond the limit %d", row.command, row.limit)
		}
	}
}

// A node tells a corrupt command from one that only a newer build, or only a node, can send.
func TestDecodeClientCommand(t *testing.T) {
	encoded := func(line string) string {
		c := parseCommand(t, line)
		return string(AppendCommand(nil, &c))
	}
	release := encoded("s1#2 release g3")
	for src, want := range map[string]error{
		release: nil, release + "\x00": ErrLevel, encoded("s1#2 force x"): ErrLevel, "\x7f" + release[1:]: ErrLevel,
		release[:len(release)-1]: ErrCorrupt, "\x7f": ErrCorrupt,
		release[:len(release)-3] + "\x02\x00\x00": ErrCorrupt, // a flag is 0 or 1
	} {
		var c Command
		if err := DecodeClientCommand(src, &c); !errors.Is(err, want) || want != ErrCorrupt && c.Key().Seq != 2 {
			t.Errorf("%x: %v with the key %+v, want %v", src, err, c.Key(), want)
		}
	}
	reused := Command{Owner: "previous"}
	if err := DecodeClientCommand(release, &reused); err != nil || reused.Owner != "" {
		t.Errorf("%+v, %v", reused, err)
	}
	for level, want := range map[Level]error{LevelLatest: nil, LevelLatest + 1: ErrLevel} {
		b := AppendCommand(nil, &Command{Op: OpLevel, Level: level})
		if _, _, err := DecodeCommands(b, nil, nil); !errors.Is(err, want) {
			t.Errorf("level %d: %v", level, err)
		}
	}
	for _, c := range []Command{{}, {Op: OpWrite, Writes: []Write{{Kind: writeEnd}}}} {
		if _, _, err := DecodeCommands(AppendCommand(nil, &c), nil, nil); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

// The largest entry and the largest outcome can be decoded.
func TestDecodeAtLimits(t *testing.T) {
	full := Entry{Commands: slices.Repeat([]Command{{Op: OpRead}}, CommandsMax)}
	assert.NoError(t, DecodeEntry(encodeEntry(&full), &full), "a full entry")
	for _, row := range []struct {
		tokens int
		each   Token
		want   error
	}{{WritesMax - 1, 1 << 63, nil}, {WritesMax, 1, ErrCorrupt}} {
		o := Outcome{Kind: OutcomeEnded, Key: Key{Class: ClassNonce}, Result: Result{
			Status: StatusOK, Rest: Tokens(slices.Repeat(row.each.append(nil), row.tokens)),
		}}
		b := AppendOutcome(nil, &o)
		if n, err := DecodeOutcome(append(b, 0), &o); !errors.Is(err, row.want) || err == nil && n != len(b) {
			t.Errorf("%d tokens: %d of %d bytes, %v", row.tokens, n, len(b), err)
		}
	}
}
