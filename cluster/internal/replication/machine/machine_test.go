package machine

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/disk/failure"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// A testMachine is a Machine that stops after a failure like a node, together with its Callers.
type testMachine struct {
	*Machine
	t       *testing.T
	failure error
	index   uint64

	outcomes   []api.Outcome // of the last entry
	appliedErr error         // returned by Applied for the next entry
	responded  []error       // arguments of Respond
	restored   int           // calls of Restored
}

func newTestMachine(t *testing.T) *testMachine {
	m := &testMachine{t: t}
	m.Machine = New(Options{
		Callers: m, Subs: NewSubscriptions(), SnapshotBytes: 1 << 30,
		Fail: func(err error) { m.failure = err }, Failed: func() bool { return m.failure != nil },
		Journal: func(fsm.Check) {}, Logger: slog.New(slog.DiscardHandler),
	})
	return m
}

func (m *testMachine) Applied(_ api.Index, outcomes []api.Outcome, _ func(int) uint32, _ func() *fsm.View) error {
	m.outcomes = slices.Clone(outcomes)
	return m.appliedErr
}

func (m *testMachine) Restored(api.Index, func(api.Key) (api.Outcome, fsm.Found)) { m.restored++ }

func (m *testMachine) Respond(failed error) { m.responded = append(m.responded, failed) }

func (m *testMachine) run(check fsm.Check, commands ...api.Command) any {
	body := fsm.AppendEntryHeader(nil)
	for i := range commands {
		body = api.AppendCommand(body, &commands[i])
	}
	m.index++
	return m.Apply(&raft.Log{
		Index: m.index, Term: 1, Data: fsm.SealEntry(body, 1, api.Instant(m.index), 0, check, len(commands)),
	})
}

func openCommand(n uint64) api.Command {
	return api.Command{Op: api.OpOpen, Nonce: api.Nonce{Hi: 7, Lo: n}, TTL: 10 * api.Second}
}

// Followers must learn of a message immediately, because its subscribers can be at any node.
func TestEntryWithMessageIsAwaited(t *testing.T) {
	m := newTestMachine(t)
	m.SetProposing(true)
	require.False(t, m.run(fsm.Check{}, openCommand(1)).(*Applied).Awaited)
	for i, kind := range []api.WriteKind{api.WriteMessage, api.WritePut} {
		write := api.Command{
			Op: api.OpWrite, Session: 1, Seq: api.Seq(i + 1), Mark: 1, Writes: []api.Write{{Name: "a", Kind: kind}},
		}
		require.Equal(t, kind == api.WriteMessage, m.run(fsm.Check{}, write).(*Applied).Awaited)
	}
}

func TestMachineRespondsToCallers(t *testing.T) {
	m := newTestMachine(t)
	if out := m.run(fsm.Check{}, openCommand(1)); out != nil {
		t.Errorf("outcomes %v, though this node does not propose", out)
	}
	if len(m.outcomes) != 1 || m.outcomes[0].Result.Session != 1 || len(m.responded) != 1 || m.responded[0] != nil {
		t.Errorf("got %+v, responded %v; want session 1, and one response without an error", m.outcomes, m.responded)
	}
	m.SetProposing(true)
	out, ok := m.run(fsm.Check{}, openCommand(2), openCommand(3)).(*Applied)
	if !ok || len(out.Outcomes) != 2 || out.Facts.Applied != 2 || !out.Facts.HasDue {
		t.Errorf("got %+v; want two outcomes of entry 2, and a deadline", out)
	}
	kept := out.Outcomes[1]
	m.run(fsm.Check{}, openCommand(4), openCommand(5))
	if out.Outcomes[1] != kept {
		t.Error("outcomes changed with the next entry")
	}
}

// A node that cannot apply an entry fails, and notifies all callers that are waiting for the entry.
func TestFailedMachineReportsUnknown(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	m.index++
	m.Apply(&raft.Log{Index: m.index, Term: 1, Data: []byte("not an entry")})
	if !errors.Is(m.failure, failure.ErrCorrupt) {
		t.Fatalf("failed with %v", m.failure)
	}
	if len(m.responded) != 2 || !errors.Is(m.responded[1], failure.ErrCorrupt) {
		t.Errorf("answered %v", m.responded)
	}
	before := m.Facts()
	m.run(fsm.Check{}, openCommand(4))
	if m.Facts() != before {
		t.Error("went on after it failed")
	}
}

// discard is a raft.SnapshotSink in memory.
type discard struct {
	bytes.Buffer
	err      error
	canceled bool
}

func (d *discard) Write(b []byte) (int, error) {
	if d.err != nil {
		return 0, d.err
	}
	return d.Buffer.Write(b)
}
func (d *discard) ID() string    { return "test" }
func (d *discard) Cancel() error { d.canceled = true; return nil }
func (d *discard) Close() error  { return nil }

func TestMachineSnapshots(t *testing.T) {
	m := newTestMachine(t)
	m.SnapshotBytes = 300
	for i := range 10 {
		m.run(fsm.Check{}, openCommand(uint64(i)))
	}
	select {
	case <-m.SnapshotDue:
	default:
		t.Error("no snapshot asked for")
	}
	frozen, err := m.Snapshot()
	require.NoError(t, err)
	want := m.Facts()
	m.run(fsm.Check{}, openCommand(99)) // after the state was frozen
	var sink discard
	require.NoError(t, frozen.Persist(&sink))
	frozen.Release()
	other := newTestMachine(t)
	require.NoError(t, other.Restore(io.NopCloser(&sink.Buffer)))
	if got := other.Facts(); got != want {
		t.Errorf("restored %+v, want %+v", got, want)
	}
	full := discard{err: errors.New("no space left on device")}
	if err := frozen.Persist(&full); err == nil || !full.canceled {
		t.Errorf("%v, canceled %v", err, full.canceled)
	}
}

// The journal contains every state of a node, including one from a snapshot.
func TestMachineKeepsAJournal(t *testing.T) {
	var journal, others []fsm.Check
	m, other := newTestMachine(t), newTestMachine(t)
	m.Journal = func(c fsm.Check) { journal = append(journal, c) }
	other.Journal = func(c fsm.Check) { others = append(others, c) }
	for i := range 3 {
		m.run(fsm.Check{}, openCommand(uint64(i)))
		if got, want := journal[i:], []fsm.Check{m.Facts().Chain}; !slices.Equal(got, want) {
			t.Errorf("after entry %d: %v, want %v", i+1, got, want)
		}
	}
	other.installSnapshotOf(m)
	if want := journal[2:]; !slices.Equal(others, want) {
		t.Errorf("after the snapshot: %v, want %v", others, want)
	}
}

func TestMachineRefusesADamagedSnapshot(t *testing.T) {
	m := newTestMachine(t)
	if err := m.Restore(io.NopCloser(bytes.NewReader([]byte("not a snapshot")))); !errors.Is(err, failure.ErrCorrupt) ||
		!errors.Is(m.failure, failure.ErrCorrupt) {
		t.Errorf("%v, failed with %v", err, m.failure)
	}
}

// raft#697: a follower keeps installing snapshots and never gets an entry.
//
//fault:raft-installs-forever
func TestMachineNoticesEndlessInstalls(t *testing.T) {
	var b discard
	require.NoError(t, newTestMachine(t).persist(&b))
	m := newTestMachine(t)
	for i := range installsMax {
		if err := m.Restore(io.NopCloser(bytes.NewReader(b.Bytes()))); err != nil {
			t.Fatalf("install %d: %v", i, err)
		}
	}
	m.run(fsm.Check{}, openCommand(1))
	for range installsMax {
		require.NoError(t, m.Restore(io.NopCloser(bytes.NewReader(b.Bytes()))))
	}
	if err := m.Restore(io.NopCloser(bytes.NewReader(b.Bytes()))); !errors.Is(err, failure.ErrStuck) ||
		!errors.Is(m.failure, failure.ErrStuck) {
		t.Errorf("got %v; want ErrStuck, and a failed node", err)
	} else if strings.Contains(err.Error(), "too slow") {
		t.Errorf("a restore of nothing is not slow: %v", err)
	}
	for took, want := range map[time.Duration]string{
		2 * time.Second: "5 snapshots installed and no entry applied after any of them: Raft keeps resending",
		time.Minute:     "1m0s to restore: this host or its disk is too slow",
	} {
		m.lastRestore = took
		if err := m.stuck(); !errors.Is(err, failure.ErrStuck) || !strings.Contains(err.Error(), want) {
			t.Errorf("after a restore of %v: %v", took, err)
		}
	}
}

func TestMachineKnowsTTLs(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	if got := m.TTL(1); got != 10*time.Second {
		t.Errorf("a session with a TTL of 10 s has %v", got)
	}
	if got := m.TTL(2); got != 0 {
		t.Errorf("no session has %v", got)
	}
}

// A view at a later time has the requested time, unless an expiry is due by then.
func TestViewAt(t *testing.T) {
	m := newTestMachine(t)
	m.run(fsm.Check{}, openCommand(1))
	due := m.Facts().Due
	if v := m.ViewAt(due - 1); v == nil || v.Now() != due-1 || v.Applied() != 1 {
		t.Errorf("got %+v; want a view of entry 1 just before the expiry", v)
	}
	if v := m.ViewAt(0); v.Now() != m.Facts().Now {
		t.Errorf("it is of %v", v.Now())
	}
	if m.ViewAt(due) != nil {
		t.Error("it shows a session that has expired")
	}
}

// A leader that is deposed after its takeover has changed nothing, so the next one may resume from
// the time that the leader before it reported.
func TestLastStampedIgnoresTakeovers(t *testing.T) {
	m := newTestMachine(t)
	m.SetProposing(true)
	takeover := func(n uint64) api.Command { return api.Command{Op: api.OpTakeover, Nonce: api.Nonce{Hi: 8, Lo: n}} }
	var got []api.Index
	for _, c := range []api.Command{openCommand(1), takeover(1), takeover(2), openCommand(2), takeover(3)} {
		got = append(got, m.run(fsm.Check{}, c).(*Applied).LastStamped)
	}
	if want := []api.Index{1, 1, 1, 4, 4}; !slices.Equal(got, want) {
		t.Errorf("got %v; want %v", got, want)
	}
}

func TestRecycle(t *testing.T) {
	m := newTestMachine(t)
	m.SetProposing(true)
	out := m.run(fsm.Check{}, openCommand(1)).(*Applied)
	buffer := out.Outcomes
	out.Recycle()
	out.Recycle()
	if out.Outcomes != nil || buffer[0] != (api.Outcome{}) {
		t.Errorf("the outcomes are still referenced: %+v", buffer)
	}
}

func TestAwaitApplied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newTestMachine(t)
		ctx, cancel := context.WithCancel(t.Context())
		var second, third bool
		go func() { second = m.AwaitApplied(ctx, 2) }()
		go func() { third = m.AwaitApplied(ctx, 3) }()
		for range 2 {
			synctest.Wait()
			m.run(fsm.Check{})
		}
		synctest.Wait()
		cancel()
		synctest.Wait()
		if !second || third {
			t.Errorf("after two entries: the second is applied: %t, the third: %t", second, third)
		}
	})
}

// A snapshot is due when the log since the last one reaches SnapshotBytes.
func TestSnapshotIsDueBySize(t *testing.T) {
	m := newTestMachine(t)
	m.SnapshotBytes = 10
	for _, want := range []int{0, 1} {
		m.countEntry(5)
		if len(m.SnapshotDue) != want {
			t.Errorf("%d requests after %d bytes", len(m.SnapshotDue), m.sinceSnapshot.bytes)
		}
	}
}

// Only the statuses of expiries count as expiries, and unknown ops and statuses share the last
// slot.
func TestCounts(t *testing.T) {
	var got Counts
	for kind, expired := range map[api.OutcomeKind]api.Status{
		api.OutcomeGranted: api.StatusTimeout, api.OutcomeLoss: api.StatusMaxHold,
		api.OutcomeEnded: api.StatusSessionGone, api.OutcomeResponse: 255,
	} {
		ok := api.Outcome{Kind: kind, Result: api.Result{Status: api.StatusOK}}
		got.count(1, 10, []api.Command{{Op: 255}}, []api.Outcome{ok, ok, {Kind: kind, Result: api.Result{Status: expired}}})
	}
	maxHold := api.Result{Status: api.StatusMaxHold, Index: 2, Order: 1}
	loss := api.Outcome{Kind: api.OutcomeLoss, Event: 1, Result: maxHold}
	got.count(2, 0, nil, []api.Outcome{loss, loss}) // resent in the same entry
	got.count(3, 0, nil, []api.Outcome{loss})
	want := Counts{Entries: 6, EntryBytes: 40, ExpiredSessions: 1, ExpiredGrants: 2, ExpiredWaits: 1}
	want.Commands[admin.OpsCounted-1], want.Responses[api.StatusOK], want.Responses[admin.StatusesCounted-1] = 4, 2, 1
	if got != want {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// installSnapshotOf replaces m's state with the leader's.
func (m *testMachine) installSnapshotOf(leader *testMachine) {
	m.t.Helper()
	var sink discard
	frozen, err := leader.Snapshot()
	if err == nil {
		err = errors.Join(frozen.Persist(&sink), m.Restore(io.NopCloser(&sink.Buffer)))
	}
	require.NoError(m.t, err)
	m.index = leader.index
}
