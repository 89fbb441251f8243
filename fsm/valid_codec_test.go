package fsm

import (
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/keyspace"
)

// TestValidCommandsCanBeRead: what Validate accepts is written to the log, and a node that cannot
// read an entry stops. So the decoder must accept it, too, whatever a field is.
func TestValidCommandsCanBeRead(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(all ...int64) int64 { return all[r.IntN(len(all))] }
	texts := []string{"", "x", strings.Repeat("x", OwnerSizeMax), strings.Repeat("x", NameSizeMax),
		strings.Repeat("x", ValueSizeMax+1)}
	large := keyspace.Request{Kind: keyspace.Transact}
	for range KeyspaceSizeMax/keyspace.ValueSizeMax + 1 {
		large.Txn.Then = append(large.Txn.Then, keyspace.Op{
			Kind: keyspace.Put, Interval: keyspace.Interval{Key: "x"}, Value: strings.Repeat("x", keyspace.ValueSizeMax),
		})
	}
	bodies := []string{"", "x", string(AppendKeyspaceRequest(nil, &keyspace.Request{Kind: keyspace.TimeToLive, Lease: 1})),
		string(AppendKeyspaceRequest(nil, &large)), storedIn(1, "v").Inheritance()[0]}
	var accepted [opEnd]int
	for range 300_000 {
		span := func() Duration {
			return Duration(pick(0, 0, 0, 1, -1, -2, math.MinInt64, math.MaxInt64, int64(Second), int64(MaxHoldMax),
				int64(MaxHoldMax)+1))
		}
		c := Command{
			Op: Op(1 + r.IntN(int(opEnd)-1)), Session: SessionID(pick(1, 2, -1)), Incarnation: 1, Seq: Seq(pick(1, 5, -1)),
			Mark:  Seq(pick(0, 1, 5)),
			Nonce: Nonce{uint64(pick(0, 1, -1)), uint64(pick(0, 1))}, TTL: span(), Label: texts[r.IntN(len(texts))],
			Identity: texts[r.IntN(len(texts))], Owner: texts[r.IntN(len(texts))],
			Wait: span(), MaxHold: span(), MinHold: span() * Duration(r.IntN(2)), Void: r.IntN(2) == 0, Detect: r.IntN(4) == 0,
			MaxWaiters: uint32(pick(0, 0, 1, math.MaxUint32)), Within: make([]GrantRef, r.IntN(4)/3*(WithinMax+r.IntN(2))),
			Behalf: Behalf(r.IntN(int(behalfEnd) + 1)),
			For:    SessionID(pick(0, 0, 1, 3, -1)), Grant: GrantID(pick(0, 1, -1)), Target: Seq(pick(0, 1, 4)),
			Expires: Instant(pick(0, 1, math.MaxInt64)), Reserve: r.IntN(2) == 0, Body: bodies[r.IntN(len(bodies))],
			Level: Level(r.IntN(4)), Proof: uint64(pick(0, 0, -1)), Turn: WaiterID(pick(0, 1, -1)),
			Since: Instant(pick(0, 1, -1)), Past: &Past{
				Epoch: Epoch(pick(0, 1, int64(epochMax), int64(epochMax)+1)), Clusters: texts[:r.IntN(3)],
			},
		}
		for i := range r.IntN(3) {
			c.Specs = append(c.Specs, LockSpec{
				Name: texts[r.IntN(len(texts))], Kind: Kind(1 + i%2*r.IntN(3)), Mode: Mode(1 + r.IntN(4)),
				Permits: Permits(pick(0, 0, 1, -1)), Limit: Permits(pick(0, 0, 1, -1)),
			})
		}
		for range r.IntN(3) {
			c.Writes = append(c.Writes, Write{
				Name: texts[r.IntN(len(texts))], Token: Token(pick(0, 0, 1, -1)), Until: Instant(pick(0, 1, -1)),
				Timed: r.IntN(2) == 0, Kind: WriteKind(r.IntN(int(writeEnd) + 1)),
				Value: texts[r.IntN(len(texts))], TTL: span(), Chained: r.IntN(4) == 0,
			})
		}
		if c.Op == OpJob || r.IntN(8) == 0 {
			c.Job = &JobReport{
				Name: texts[r.IntN(len(texts))], Action: JobAction(r.IntN(3)), Origin: Origin{Host: texts[r.IntN(4)]},
				Every: span(), End: RunEnd{Result: RunResult(r.IntN(2)), Took: span(), Output: texts[r.IntN(len(texts))]},
			}
		}
		if r.IntN(4) == 0 {
			c.Notify, c.Cache = r.IntN(2) == 0, uint32(pick(0, 1, BlockMin, BlockMax, BlockMax+1))
			c.Token = Token(pick(0, 1, -1))
		}
		if c.Validate(LevelLatest).Status != 0 {
			continue
		}
		accepted[c.Op]++
		b := AppendCommand(nil, &c)
		if all, _, err := DecodeCommands(b, nil, nil); err != nil || len(all) != 1 {
			c.Body, c.Owner = "", ""
			t.Fatalf("%v: %+v\n%d bytes", err, c, len(b))
		}
	}
	for op := OpOpen; op < opEnd; op++ {
		if accepted[op] == 0 {
			t.Errorf("no %v was valid", op)
		}
	}
}
