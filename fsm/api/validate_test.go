package api_test

import (
	"strconv"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/test/story"
)

// A command exactly at a limit is valid and can be read from the log. One beyond it is rejected.
func TestValidateAtLimits(t *testing.T) {
	text := func(n int) string { return strings.Repeat("x", n) }
	names := func(n int, mode api.Mode) (all []api.LockSpec) {
		for i := range n {
			all = append(all, api.LockSpec{Name: strconv.Itoa(i), Kind: api.KindLock, Mode: mode})
		}
		return all
	}
	writes := func(c *api.Command, n int) {
		c.Writes = nil
		for i := range n {
			c.Writes = append(c.Writes, api.Write{Name: strconv.Itoa(i), Kind: api.WritePut})
		}
	}
	const acquire, write, recover = "s1#1 acquire x", "s1#1 write x put=v", "recover r floor=t9"
	for _, row := range []struct {
		command string
		limit   int
		set     func(c *api.Command, n int)
	}{
		{acquire, api.IdentitySizeMax, func(c *api.Command, n int) { c.Identity = text(n) }},
		{acquire, api.SpecsMax, func(c *api.Command, n int) { c.Specs = names(n, api.Shared) }},
		{acquire, api.WithinMax, func(c *api.Command, n int) { c.Within = make([]api.GrantRef, n) }},
		{acquire, 0, func(c *api.Command, n int) { c.Wait = api.WaitMax + api.Duration(n) }},
		{acquire, 0, func(c *api.Command, n int) { c.MaxHold = api.MaxHoldMax + api.Duration(n) }},
		{acquire, 0, func(c *api.Command, n int) { c.MinHold = api.MaxHoldMax + api.Duration(n) }},
		{acquire + " for=s2", int(api.BehalfEnd) - 1, func(c *api.Command, n int) {
			c.Behalf = api.Behalf(n)
			if c.Behalf != api.BehalfAnother {
				c.For, c.MaxHold = 0, api.Hour
			}
		}},
		{"s1#1 store x", 0, func(c *api.Command, n int) { c.Op += api.Op(n) * (api.OpEnd - c.Op) }},
		{acquire + " job=x", 0, func(c *api.Command, n int) { c.Job.Grace = api.JobIntervalMax + api.Duration(n) }},
		{acquire + " job=x", api.RunWhySizeMax, func(c *api.Command, n int) { c.Job.Why = text(n) }},
		{"s1#1 release g1 result=failed", api.RunOutputSizeMax, func(c *api.Command, n int) { c.Job.End.Output = text(n) }},
		{"s1#1 store x", api.WithinMax, func(c *api.Command, n int) { c.Within = make([]api.GrantRef, n) }},
		{"s1#1 extend g1", 0, func(c *api.Command, n int) { c.MaxHold = api.MaxHoldMax + api.Duration(n) }},
		{"s1#1 keyspace look 1", api.KeyspaceSizeMax, func(c *api.Command, n int) { c.Body = text(n) }},
		{"recover r", 0, func(c *api.Command, n int) { c.Nonce.Lo = uint64(n) }},
		{"recover r", 0, func(c *api.Command, n int) { c.MaxHold = api.Forever + api.Duration(n) }},
		{"s1#1 store x", api.NameSizeMax, func(c *api.Command, n int) { c.Specs[0].Name = text(n) }},
		{"s1#1 write x say=v y put=v", api.NameSizeMax, func(c *api.Command, n int) { c.Writes[1].Name = text(n) }},
		{recover, int(api.FloorLimit), func(c *api.Command, n int) { c.Floor = api.Token(n) }},
		{recover, codec.ClustersMax, func(c *api.Command, n int) { c.Past.Clusters = make([]string, n) }},
		{recover, codec.ClusterSizeMax, func(c *api.Command, n int) { c.Past.Clusters = []string{text(n)} }},
		{recover, 0, func(c *api.Command, n int) { c.MaxHold = api.MaxHoldMax + api.Duration(n) }},
		{write, api.WritesMax, writes},
		{write, api.KeyspaceSizeMax, func(c *api.Command, n int) {
			writes(c, 4)
			for i := range c.Writes {
				c.Writes[i].Identity, c.Writes[i].Value = "i", text((n+i)/4-api.WriteOverhead-2)
			}
		}},
		{write, api.ValueSizeMax, func(c *api.Command, n int) { c.Writes[0].Value = text(n) }},
		{write, api.IdentitySizeMax, func(c *api.Command, n int) { c.Writes[0].Identity = text(n) }},
		{write, 0, func(c *api.Command, n int) { c.Writes[0].TTL = api.KeyTTLMax + api.Duration(n) }},
		{write, int(api.WriteKindEnd) - 1, func(c *api.Command, n int) { c.Writes[0].Kind = api.WriteKind(n) }},
		{"s1#1 write x say=v", api.ChannelSizeMax, func(c *api.Command, n int) { c.Writes[0].Name = text(n) }},
	} {
		c := story.Command(t, row.command)
		row.set(&c, row.limit)
		_, _, err := fsm.DecodeCommands(api.AppendCommand(nil, &c), nil, nil)
		if r := c.Validate(api.LevelLatest); r.Status != 0 || err != nil {
			t.Errorf("%s at the limit %d: %+v, %v", row.command, row.limit, r, err)
		}
		row.set(&c, row.limit+1)
		if c.Validate(api.LevelLatest).Status == 0 {
			t.Errorf("%s is valid beyond the limit %d", row.command, row.limit)
		}
	}
}

// Only a Close encodes Orphaned, so any other command would differ from its copy in the log.
func TestOnlyCloseIsOrphaned(t *testing.T) {
	for text, want := range map[string]api.Status{
		"s1#1 close": 0, "s1#1 acquire x": api.StatusInvalid, "read r": api.StatusInvalid,
	} {
		c := story.Command(t, text)
		c.Orphaned = true
		if got := c.Validate(api.LevelLatest).Status; got != want {
			t.Errorf("%s: got %v, want %v", text, got, want)
		}
	}
}
