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

	"google.golang.org/protobuf/proto"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func acquire(seq fsm.Seq, names ...string) *fsm.Command {
	c := &fsm.Command{Op: fsm.OpAcquire, Session: 7, Incarnation: 1, Seq: seq}
	for _, name := range names {
		c.Specs = append(c.Specs, fsm.LockSpec{Name: name, Kind: fsm.KindLock, Mode: fsm.Exclusive})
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
	var want, got []fsm.Command
	var frames []proto.Message
	for i := range 1000 {
		names := []string{strings.Repeat("n", 500)}
		for n := range i % (specsPerAllocation + 3) {
			names = append(names, fmt.Sprint(i, n))
		}
		want = append(want, *acquire(fsm.Seq(i+1), names...))
		p.Command(fsm.AppendCommand(nil, &want[i]))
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
	key := fsm.Key{Class: fsm.ClassSeq, Incarnation: 2, Session: 3, Seq: 4}
	result := fsm.Result{Status: fsm.StatusOK, Grant: 5, Token: 6}
	overload := &backend.OverloadError{What: "a queue: 1", RetryAfter: time.Second}
	event := fsm.Outcome{Kind: fsm.OutcomeGranted, Key: key, Pos: -1, Event: 1, Result: result}
	p := NewPacker()
	p.Hello(&lockdv1.Hello{Node: "n1"})
	p.Response(key, &result, overload)
	p.Response(key, &result, &backend.OverloadError{What: "\xff"})
	p.Response(key, &result, nil)
	p.Outcome(&event)
	data, err := proto.Marshal(p.Take(nil)[0])
	var frame lockdv1.ServerFrame
	if err := errors.Join(err, proto.Unmarshal(data, &frame)); err != nil || frame.GetHello().GetNode() != "n1" {
		t.Fatal(&frame, err)
	}
	refused := fsm.Outcome{Kind: fsm.OutcomeResponse, Key: key, Pos: -1}
	want := []Outcome{
		{Outcome: refused, Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: overload},
		{Outcome: refused, Refusal: lockdv1.Refusal_REFUSAL_OVERLOADED, Overload: &backend.OverloadError{What: "?"}},
		{Outcome: fsm.Outcome{Kind: fsm.OutcomeResponse, Key: key, Pos: -1, Result: result}},
		{Outcome: event},
	}
	if got, err := AppendOutcomes(nil, &frame); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// A node must be able to reject a command from a later build without closing the stream, which
// other sessions share.
func TestCommandsFromLaterBuilds(t *testing.T) {
	known := fsm.AppendCommand(nil, acquire(3, "x"))
	newOp := append([]byte{100}, known[1:]...)
	newField := append(slices.Clone(known), 1)
	r := newReader(pack(newOp, newField, known))
	for _, want := range []error{fsm.ErrLevel, fsm.ErrLevel, nil} {
		if c, err := r.Next(); !errors.Is(err, want) || c.Key() != acquire(3).Key() {
			t.Errorf("got %+v, %v; want %v", c, err, want)
		}
	}
}

func TestMalformedFrames(t *testing.T) {
	whole := fsm.AppendCommand(nil, acquire(1, "x"))
	for name, data := range map[string][]byte{
		"empty command":     {0},
		"endless length":    bytes.Repeat([]byte{0xff}, 12),
		"truncated frame":   pack(whole)[:len(whole)],
		"truncated command": pack(whole[:len(whole)-1]),
		"no key":            pack([]byte{100, 0, 1}),
		"long name":         pack(fsm.AppendCommand(nil, acquire(1, strings.Repeat("n", fsm.NameSizeMax+1)))),
		"too many names":    pack(fsm.AppendCommand(nil, acquire(1, make([]string, fsm.SpecsMax+1)...))),
	} {
		if c, err := newReader(data).Next(); err == nil || errors.Is(err, fsm.ErrLevel) {
			t.Errorf("%s: got %+v, %v", name, c, err)
		}
	}
	for _, frame := range []*lockdv1.ServerFrame{{Outcomes: []byte{1}}, {Refused: []*lockdv1.Refused{{Seq: 1}}}} {
		if got, err := AppendOutcomes(nil, frame); err == nil {
			t.Errorf("%v: got %+v", frame, got)
		}
	}
}

// The decoders must not panic, and must accept only the canonical encoding.
func FuzzFrames(f *testing.F) {
	open := &fsm.Command{Op: fsm.OpOpen, Label: "a", Secret: fsm.Secret{1}}
	f.Add(pack(fsm.AppendCommand(nil, acquire(3, "x", "y")), fsm.AppendCommand(nil, open)))
	f.Add(fsm.AppendOutcome(nil, &fsm.Outcome{
		Kind: fsm.OutcomeResponse, Key: open.Key(), Result: fsm.Result{Status: fsm.StatusOK, Rest: "\x05\x06"},
	}))
	f.Fuzz(func(t *testing.T, data []byte) {
		for r := newReader(data); r.More(); {
			c, err := r.Next()
			if errors.Is(err, fsm.ErrLevel) {
				continue
			} else if err != nil {
				break
			}
			if !c.Op.ClientMaySend() || !bytes.Contains(data, fsm.AppendCommand(nil, c)) {
				t.Fatalf("decoded %+v", c)
			}
		}
		if outcomes, err := AppendOutcomes(nil, &lockdv1.ServerFrame{Outcomes: data}); err == nil {
			var encoded []byte
			for i := range outcomes {
				encoded = fsm.AppendOutcome(encoded, &outcomes[i].Outcome)
			}
			if !bytes.Equal(encoded, data) {
				t.Fatalf("decoded %+v", outcomes)
			}
		}
	})
}

// The enumerations in fsm and lockdv1 must have equal values, because the code casts between them.
func TestEnumerationsAgree(t *testing.T) {
	statuses := map[lockdv1.Status]fsm.Status{
		lockdv1.Status_STATUS_GUARDED:        fsm.StatusGuarded,
		lockdv1.Status_STATUS_DEADLOCK:       fsm.StatusDeadlock,
		lockdv1.Status_STATUS_RECALL_TIMEOUT: fsm.StatusRecallTimeout,
		lockdv1.Status_STATUS_UNCONFIRMED:    fsm.StatusUnconfirmed,
		lockdv1.Status_STATUS_LIMIT_CONFLICT: fsm.StatusLimitConflict, lockdv1.Status_STATUS_NOBODY: fsm.StatusBadBeneficiary,
		lockdv1.Status_STATUS_OK: fsm.StatusOK, lockdv1.Status_STATUS_QUEUED: fsm.StatusQueued,
		lockdv1.Status_STATUS_BUSY:    fsm.StatusBusy,
		lockdv1.Status_STATUS_TIMEOUT: fsm.StatusTimeout, lockdv1.Status_STATUS_ABANDONED: fsm.StatusAbandoned,
		lockdv1.Status_STATUS_NOT_HELD: fsm.StatusNotHeld, lockdv1.Status_STATUS_MAX_HOLD: fsm.StatusMaxHold,
		lockdv1.Status_STATUS_FORCED: fsm.StatusForced, lockdv1.Status_STATUS_SESSION_GONE: fsm.StatusSessionGone,
		lockdv1.Status_STATUS_FENCED: fsm.StatusFenced, lockdv1.Status_STATUS_OLD_SEQ: fsm.StatusOldSeq,
		lockdv1.Status_STATUS_SEQ_REUSED: fsm.StatusSeqReused,
		lockdv1.Status_STATUS_BAD_SECRET: fsm.StatusBadSecret, lockdv1.Status_STATUS_LIMIT: fsm.StatusLimit,
		lockdv1.Status_STATUS_INVALID: fsm.StatusInvalid, lockdv1.Status_STATUS_KIND_CONFLICT: fsm.StatusKindConflict,
		lockdv1.Status_STATUS_MODE_CONFLICT: fsm.StatusModeConflict, lockdv1.Status_STATUS_LEVEL: fsm.StatusLevel,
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
		int32(lockdv1.Mode_MODE_EXCLUSIVE): int(fsm.Exclusive), int32(lockdv1.Mode_MODE_SHARED): int(fsm.Shared),
		int32(lockdv1.Mode_MODE_COUNTED): int(fsm.Counted),
	} {
		if int(theirs) != ours {
			t.Errorf("%v is %d here", lockdv1.Mode(theirs), ours)
		}
	}
	if int(lockdv1.Kind_KIND_LOCK) != int(fsm.KindLock) || int(lockdv1.Kind_KIND_SEMAPHORE) != int(fsm.KindSemaphore) {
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
	padding := append(fsm.AppendCommand(nil, &fsm.Command{Op: fsm.OpRenew}), make([]byte, FrameSizeMax-100)...)
	commands := slices.Concat(pack(padding), pack(fsm.AppendCommand(nil, acquire(1, "x"))))
	frame, r := &lockdv1.ClientFrame{Commands: commands}, &CommandReader{}
	before := heap()
	for range specsPerAllocation - 1 {
		for r.Reset(frame); r.More(); {
			if _, err := r.Next(); err != nil && !errors.Is(err, fsm.ErrLevel) {
				t.Fatal(err)
			}
		}
	}
	if kept := heap() - before; kept > FrameSizeMax/2 {
		t.Errorf("an idle reader keeps %d bytes", kept)
	}
	runtime.KeepAlive(r)
	runtime.KeepAlive(frame)
}
