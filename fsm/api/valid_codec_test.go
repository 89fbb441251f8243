package api_test

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/codec"
	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestValidCommandsCanBeRead: what Validate accepts is written to the log, and a node that cannot
// read an entry stops. So the decoder must accept it, too, whatever a field is.
func TestValidCommandsCanBeRead(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...int64) int64 { return all[r.IntN(len(all))] }
	texts := []string{"", "x", strings.Repeat("x", api.OwnerSizeMax), strings.Repeat("x", api.NameSizeMax),
		strings.Repeat("x", api.ValueSizeMax+1)}
	large := keyspace.Request{Kind: keyspace.Transact}
	for range api.KeyspaceSizeMax/keyspace.ValueSizeMax + 1 {
		large.Txn.Then = append(large.Txn.Then, keyspace.Op{
			Kind: keyspace.Put, Interval: keyspace.Interval{Key: "x"}, Value: strings.Repeat("x", keyspace.ValueSizeMax),
		})
	}
	bodies := []string{"", "x", string(fsm.AppendKeyspaceRequest(nil,
		&keyspace.Request{Kind: keyspace.TimeToLive, Lease: 1})),
		string(fsm.AppendKeyspaceRequest(nil, &large)), codec.StoredMark + "v"}
	var accepted [api.OpEnd]int
	for range 300_000 {
		span := func() api.Duration {
			return api.Duration(pick(0, 0, 0, 1, -1, -2, math.MinInt64, math.MaxInt64, int64(api.Second), int64(api.MaxHoldMax),
				int64(api.MaxHoldMax)+1))
		}
		c := api.Command{
			Op: api.Op(1 + r.IntN(int(api.OpEnd)-1)), Session: api.SessionID(pick(1, 2, -1)),
			Seq:   api.Seq(pick(1, 5, -1)),
			Mark:  api.Seq(pick(0, 1, 5)),
			Nonce: api.Nonce{uint64(pick(0, 1, -1)), uint64(pick(0, 1))}, TTL: span(), Label: texts[r.IntN(len(texts))],
			Identity: texts[r.IntN(len(texts))], Owner: texts[r.IntN(len(texts))],
			Wait: span(), MaxHold: span(), MinHold: span() * api.Duration(r.IntN(2)), Void: r.IntN(2) == 0,
			Detect:     r.IntN(4) == 0,
			MaxWaiters: uint32(pick(0, 0, 1, math.MaxUint32)),
			Within:     make([]api.GrantRef, r.IntN(4)/3*(api.WithinMax+r.IntN(2))),
			Behalf:     api.Behalf(r.IntN(int(api.BehalfEnd) + 1)),
			For:        api.SessionID(pick(0, 0, 1, 3, -1)), Grant: api.GrantID(pick(0, 1, -1)), Target: api.Seq(pick(0, 1, 4)),
			Expires: api.Instant(pick(0, 1, math.MaxInt64)), Reserve: r.IntN(2) == 0, Body: bodies[r.IntN(len(bodies))],
			Level: api.Level(r.IntN(4)), Proof: uint64(pick(0, 0, -1)), Past: &api.Past{Clusters: texts[:r.IntN(3)]},
		}
		if c.Op == api.OpRecover || c.Op == api.OpSupersede {
			c.Floor = api.Token(pick(0, 1, int64(api.FloorLimit), int64(api.FloorLimit)+1))
			c.Force = r.IntN(2) == 0
		}
		for i := range r.IntN(3) {
			c.Specs = append(c.Specs, api.LockSpec{
				Name: texts[r.IntN(len(texts))], Kind: api.Kind(1 + i%2*r.IntN(3)), Mode: api.Mode(1 + r.IntN(4)),
				Permits: api.Permits(pick(0, 0, 1, -1)), Limit: api.Permits(pick(0, 0, 1, -1)),
			})
		}
		for range r.IntN(3) {
			c.Writes = append(c.Writes, api.Write{
				Name: texts[r.IntN(len(texts))], Token: api.Token(pick(0, 0, 1, -1)), Until: api.Instant(pick(0, 1, -1)),
				Timed: r.IntN(2) == 0, Kind: api.WriteKind(r.IntN(int(api.WriteKindEnd) + 1)),
				Value: texts[r.IntN(len(texts))], TTL: span(), Chained: r.IntN(4) == 0,
				Since: api.Index(pick(0, 0, 1, -1)),
			})
		}
		if c.Op == api.OpJob || r.IntN(8) == 0 {
			c.Job = &api.JobReport{
				Name: texts[r.IntN(len(texts))], Action: api.JobAction(r.IntN(3)), Origin: api.Origin{Host: texts[r.IntN(4)]},
				RunTerms: api.RunTerms{Grace: span()},
				End:      api.RunEnd{Result: api.RunResult(r.IntN(2)), Took: span(), Output: texts[r.IntN(len(texts))]},
			}
			if r.IntN(4) == 0 {
				c.Job.Tick = &api.Tick{Schedule: api.Schedule{Expression: c.Job.Name, TZ: c.Job.Host, Window: span()}}
			}
		}
		if r.IntN(4) == 0 {
			c.Notify = r.IntN(2) == 0
			c.Token = api.Token(pick(0, 1, -1))
		}
		if c.Op == api.OpDetach || r.IntN(8) == 0 {
			c.HoldKey = texts[r.IntN(len(texts))]
			c.Resume, c.Frees = r.IntN(4) == 0, r.IntN(4) == 0
		}
		if c.Validate(api.LevelLatest).Status != 0 {
			continue
		}
		accepted[c.Op]++
		b := api.AppendCommand(nil, &c)
		if all, _, err := fsm.DecodeCommands(b, nil, nil); err != nil || len(all) != 1 {
			c.Body, c.Owner = "", ""
			t.Fatalf("%v: %+v\n%d bytes", err, c, len(b))
		}
	}
	for op := api.OpOpen; op < api.OpEnd; op++ {
		if accepted[op] == 0 {
			t.Errorf("no %v was valid", op)
		}
	}
}
