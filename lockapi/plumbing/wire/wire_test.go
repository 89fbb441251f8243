package wire

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
)

func acquire(seq api.Seq, names ...string) *api.Command {
	c := &api.Command{Op: api.OpAcquire, Session: 7, Seq: seq}
	for _, name := range names {
		c.Specs = append(c.Specs, api.LockSpec{Name: name, Kind: api.KindLock, Mode: api.Exclusive})
	}
	return c
}

// pack returns the content of a frame with these encoded commands.
func pack(commands ...[]byte) []byte {
	p := NewPacker()
	for _, raw := range commands {
		p.Command(raw)
	}
	return p.Take(nil)[0].(*lockdv1.ClientFrame).GetCommands()
}

func newReader(commands []byte) *CommandReader {
	r := &CommandReader{}
	r.Reset(&lockdv1.ClientFrame{Commands: commands})
	return r
}

// Commands arrive in order, in frames of bounded size, and decoding one does not change the names
// in an earlier one.
func TestCommandsRoundTrip(t *testing.T) {
	p := NewPacker()
	var want, got []api.Command
	var frames []proto.Message
	for i := range 1000 {
		names := []string{strings.Repeat("n", 500)}
		for n := range i % (specsPerAllocation + 3) {
			names = append(names, fmt.Sprint(i, n))
		}
		want = append(want, *acquire(api.Seq(i+1), names...))
		p.Command(api.AppendCommand(nil, &want[i]))
		if i%300 == 0 {
			frames = p.Take(frames)
		}
	}
	frames = p.Take(frames)
	if p.Size() != 0 || len(p.Take(nil)) != 0 {
		t.Error("the packer is not empty after Take")
	}
	var r CommandReader
	for _, frame := range frames {
		if size := proto.Size(frame); size > 2*packSize {
			t.Errorf("a frame has %d bytes", size)
		}
		for r.Reset(frame.(*lockdv1.ClientFrame)); r.More(); {
			c, err := r.Next()
			require.NoError(t, err)
			got = append(got, *c)
		}
	}
	if !reflect.DeepEqual(got, want) {
		t.Error("the commands changed in transit")
	}
}

func TestOutcomesRoundTrip(t *testing.T) {
	key := api.Key{Class: api.ClassSeq, Session: 3, Seq: 4}
	result := api.Result{Status: api.StatusOK, Grant: 5, Token: 6}
	overload := &backend.OverloadError{What: "a queue: 1", RetryAfter: time.Second}
	event := api.Outcome{Kind: api.OutcomeGranted, Key: key, Pos: -1, Event: 1, Result: result}
	p := NewPacker()
	p.Hello(&lockdv1.Hello{Node: "n1"})
	p.Response(key, &result, overload)
	p.Response(key, &result, &backend.OverloadError{What: "\xff"})
	p.Response(key, &result, nil)
	p.Outcome(&event)
	data, err := proto.Marshal(p.Take(nil)[0])
	var frame lockdv1.ServerFrame
	if err := errors.Join(err, proto.Unmarshal(data, &frame)); err != nil || frame.GetHello().GetNode() != "n1" {
		t.Fatalf("got %v, %v; want the hello of n1", &frame, err)
	}
	refused := api.Outcome{Kind: api.OutcomeResponse, Key: key, Pos: -1}
	want := []Outcome{
		{Outcome: refused, Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: overload},
		{Outcome: refused, Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: &backend.OverloadError{What: "?"}},
		{Outcome: api.Outcome{Kind: api.OutcomeResponse, Key: key, Pos: -1, Result: result}},
		{Outcome: event},
	}
	if got, err := AppendOutcomes(nil, &frame); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

// A node must be able to reject a command from a later build without closing the stream, which
// other sessions share.
func TestCommandsFromLaterBuilds(t *testing.T) {
	known := api.AppendCommand(nil, acquire(3, "x"))
	newOp := append([]byte{100}, known[1:]...)
	newField := append(slices.Clone(known), 1)
	longName := api.AppendCommand(nil, acquire(3, strings.Repeat("n", api.NameSizeMax+1)))
	manyNames := api.AppendCommand(nil, acquire(3, make([]string, api.SpecsMax+1)...))
	r := newReader(pack(newOp, newField, longName, manyNames, known))
	for _, want := range []error{api.ErrLevel, api.ErrLevel, api.ErrLevel, api.ErrLevel, nil} {
		if c, err := r.Next(); !errors.Is(err, want) || c.Key() != acquire(3).Key() {
			t.Errorf("got %+v, %v; want %v", c, err, want)
		}
	}
}

func TestMalformedFrames(t *testing.T) {
	whole := api.AppendCommand(nil, acquire(1, "x"))
	attach := api.AppendCommand(nil, &api.Command{Op: api.OpAttach})
	for name, data := range map[string][]byte{
		"empty command":   {0},
		"endless length":  bytes.Repeat([]byte{0xff}, 12),
		"truncated frame": pack(whole)[:len(whole)],
		"half a nonce":    pack(attach[:len(attach)-1]),
		"no key":          pack([]byte{100, 0, 1}),
	} {
		if c, err := newReader(data).Next(); err == nil || errors.Is(err, api.ErrLevel) {
			t.Errorf("%s: got %+v, %v; want an error other than ErrLevel", name, c, err)
		}
	}
	for _, frame := range []*lockdv1.ServerFrame{{Outcomes: []byte{1}}, {Refused: []*lockdv1.Refused{{Seq: 1}}}} {
		if got, err := AppendOutcomes(nil, frame); err == nil {
			t.Errorf("%v: got %+v; want an error", frame, got)
		}
	}
}

// The decoders must not panic. A command has only one encoding, and an outcome survives another.
func FuzzFrames(f *testing.F) {
	open := &api.Command{Op: api.OpOpen, Label: "a", Secret: api.Secret{1}}
	f.Add(pack(api.AppendCommand(nil, acquire(3, "x", "y")), api.AppendCommand(nil, open)))
	f.Add(api.AppendOutcome(nil, &api.Outcome{
		Kind: api.OutcomeResponse, Key: open.Key(), Result: api.Result{Status: api.StatusOK, Rest: "\x05\x06"},
	}))
	f.Fuzz(func(t *testing.T, data []byte) {
		for r := newReader(data); r.More(); {
			c, err := r.Next()
			if errors.Is(err, api.ErrLevel) {
				continue
			} else if err != nil {
				break
			}
			if !c.Op.ClientMaySend() || !bytes.Contains(data, api.AppendCommand(nil, c)) {
				t.Fatalf("decoded %+v", c)
			}
		}
		if outcomes, err := AppendOutcomes(nil, &lockdv1.ServerFrame{Outcomes: data}); err == nil {
			var encoded []byte
			for i := range outcomes {
				encoded = api.AppendOutcome(encoded, &outcomes[i].Outcome)
			}
			again, err := AppendOutcomes(nil, &lockdv1.ServerFrame{Outcomes: encoded})
			require.NoError(t, err)
			require.Equal(t, outcomes, again)
		}
	})
}

// The enumerations in fsm and lockdv1 must have equal values, because the code casts between them.
func TestEnumerationsAgree(t *testing.T) {
	statuses := map[lockdv1.Status]api.Status{
		lockdv1.Status_STATUS_DEADLOCK:       api.StatusDeadlock,
		lockdv1.Status_STATUS_ENDING:         api.StatusEnding,
		lockdv1.Status_STATUS_LIMIT_CONFLICT: api.StatusLimitConflict, lockdv1.Status_STATUS_NOBODY: api.StatusBadBeneficiary,
		lockdv1.Status_STATUS_OK: api.StatusOK, lockdv1.Status_STATUS_QUEUED: api.StatusQueued,
		lockdv1.Status_STATUS_BUSY:    api.StatusBusy,
		lockdv1.Status_STATUS_TIMEOUT: api.StatusTimeout, lockdv1.Status_STATUS_ABANDONED: api.StatusAbandoned,
		lockdv1.Status_STATUS_NOT_HELD: api.StatusNotHeld, lockdv1.Status_STATUS_MAX_HOLD: api.StatusMaxHold,
		lockdv1.Status_STATUS_FORCED: api.StatusForced, lockdv1.Status_STATUS_SESSION_GONE: api.StatusSessionGone,
		lockdv1.Status_STATUS_OLD_SEQ:    api.StatusOldSeq,
		lockdv1.Status_STATUS_SEQ_REUSED: api.StatusSeqReused,
		lockdv1.Status_STATUS_BAD_SECRET: api.StatusBadSecret, lockdv1.Status_STATUS_LIMIT: api.StatusLimit,
		lockdv1.Status_STATUS_INVALID: api.StatusInvalid, lockdv1.Status_STATUS_KIND_CONFLICT: api.StatusKindConflict,
		lockdv1.Status_STATUS_MODE_CONFLICT: api.StatusModeConflict, lockdv1.Status_STATUS_LEVEL: api.StatusLevel,
	}
	for theirs, ours := range statuses {
		if int32(theirs) != int32(ours) {
			t.Errorf("%v is %d here", theirs, ours)
		}
	}
	if len(statuses) != len(lockdv1.Status_name)-1 {
		t.Errorf("only %d statuses are compared", len(statuses))
	}
	for theirs, ours := range map[int32]int{
		int32(lockdv1.Mode_MODE_EXCLUSIVE): int(api.Exclusive), int32(lockdv1.Mode_MODE_SHARED): int(api.Shared),
		int32(lockdv1.Mode_MODE_COUNTED): int(api.Counted),
	} {
		if int(theirs) != ours {
			t.Errorf("%v is %d here", lockdv1.Mode(theirs), ours)
		}
	}
	if int(lockdv1.Kind_KIND_LOCK) != int(api.KindLock) || int(lockdv1.Kind_KIND_SEMAPHORE) != int(api.KindSemaphore) {
		t.Error("the kinds differ")
	}
}

// A lock name is a substring of its frame. If the reader kept names, a client could pad its frames
// and make each idle stream hold many megabytes that no quota counts.
func TestReaderReleasesFrames(t *testing.T) {
	heap := func() int {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int(m.HeapAlloc)
	}
	padding := append(api.AppendCommand(nil, &api.Command{Op: api.OpRenew}), make([]byte, FrameSizeMax-100)...)
	commands := slices.Concat(pack(padding), pack(api.AppendCommand(nil, acquire(1, "x"))))
	frame, r := &lockdv1.ClientFrame{Commands: commands}, &CommandReader{}
	before := heap()
	for range specsPerAllocation - 1 {
		for r.Reset(frame); r.More(); {
			if _, err := r.Next(); err != nil && !errors.Is(err, api.ErrLevel) {
				t.Fatalf("got %v; want success or ErrLevel", err)
			}
		}
	}
	if kept := heap() - before; kept > FrameSizeMax/2 {
		t.Errorf("an idle reader keeps %d bytes", kept)
	}
	runtime.KeepAlive(r)
	runtime.KeepAlive(frame)
}
