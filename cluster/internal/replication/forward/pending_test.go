package forward

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// queuedIn returns the first outcome of an entry, which queues an acquire at a position.
func queuedIn(entry api.Index, position uint32) api.Result {
	r := api.Queued(position)
	r.Index = entry
	r.Order = 1
	return r
}

// A receivedResponse is a response that a caller got.
type receivedResponse struct {
	result api.Result
	err    error
}

// A listener records its responses.
type listener struct{ all []receivedResponse }

func (l *listener) respond(_ api.Key, r api.Result, err error) {
	l.all = append(l.all, receivedResponse{r, err})
}

// A recordingSender keeps the commands that it gets.
type recordingSender struct {
	sent []api.Key
	deaf bool
}

func (s *recordingSender) Put(_ api.Op, _ api.SessionID, raw []byte) bool {
	commands, _, err := fsm.DecodeCommands(raw, nil, nil)
	if err != nil {
		panic(err)
	}
	s.sent = append(s.sent, commands[0].Key())
	return !s.deaf
}

func responseTo(c *api.Command, r api.Result) api.Outcome {
	return api.Outcome{Kind: api.OutcomeResponse, Key: c.Key(), Result: r}
}

// A testPending is a PendingCommands with its own clock.
type testPending struct {
	*PendingCommands
	t  *testing.T
	at time.Duration
	to pending.Responses
}

func newTestPending(t *testing.T) *testPending {
	b := &testPending{t: t}
	b.PendingCommands = New(func() time.Duration { return b.at })
	return b
}

func (b *testPending) ask(c *api.Command) (*listener, pending.Ticket) {
	b.t.Helper()
	l := &listener{}
	at, err := b.Submit(nil, c, nil, l.respond)
	require.NoError(b.t, err)
	return l, at
}

// leader and apply deliver a command's result from the leader and from the local apply. The command
// is the first in the entry that the result names.
func (b *testPending) leader(c *api.Command, r api.Result) { b.leaderAt(r.Index, 0, c, r) }

func (b *testPending) apply(c *api.Command, r api.Result) error { return b.applyAt(r.Index, 0, c, r) }

func (b *testPending) leaderAt(at api.Index, pos int, c *api.Command, r api.Result) {
	o := responseTo(c, r)
	o.Pos = pos
	b.fromLeader([]api.Outcome{o}, []tag{{api.Sum(api.AppendCommand(nil, c)), at}}, &b.to)
	b.to.Deliver()
}

func (b *testPending) applyAt(at api.Index, pos int, c *api.Command, r api.Result) error {
	o := responseTo(c, r)
	o.Pos = pos
	sum := func(at int) uint32 {
		if at != pos {
			return 0
		}
		return api.Sum(api.AppendCommand(nil, c))
	}
	err := b.Applied(at, []api.Outcome{o}, sum, func() *fsm.View { return fsm.New().View() })
	b.Respond(nil)
	return err
}

func (b *testPending) want(l *listener, results ...api.Result) {
	b.t.Helper()
	if len(l.all) != len(results) {
		b.t.Fatalf("%d answers, want %d: %+v", len(l.all), len(results), l.all)
	}
	for i := range results {
		if l.all[i].err != nil || l.all[i].result != results[i] {
			b.t.Fatalf("answer %d is %+v, want %+v", i, l.all[i], results[i])
		}
	}
}

// The leader's outcome is delivered without waiting for the local apply, which must agree with it.
func TestLeaderRespondsFirst(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	ok := api.Result{Status: api.StatusOK, Index: 7, Order: 1}
	l, _ := b.ask(c)
	b.leader(c, ok)
	b.want(l, ok)
	b.leader(c, ok) // a second time
	require.NoError(t, b.apply(c, ok))
	b.want(l, ok)
	if b.size() != 0 {
		t.Error("the pending is kept after both agreed")
	}
}

// A command is retried after its response. A late outcome of the first attempt does not complete
// the retry.
func TestRetryIgnoresEarlierAttempt(t *testing.T) {
	for _, test := range []struct {
		says        string
		c           api.Command
		first, then api.Result
	}{
		{
			"another has left the queue", api.Command{Op: api.OpAcquire, Session: 1, Seq: 1},
			queuedIn(7, 2),
			queuedIn(9, 1),
		},
		{
			"the session has ended", api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, TTL: api.Second},
			api.Result{Status: api.StatusOK, Index: 7, Order: 1, Session: 1},
			api.Result{Status: api.StatusOK, Index: 9, Order: 1, Session: 2},
		},
	} {
		t.Run(test.says, func(t *testing.T) {
			b := newTestPending(t)
			l, _ := b.ask(&test.c)
			b.leader(&test.c, test.first)
			b.want(l, test.first)
			again, _ := b.ask(&test.c)
			b.leaderAt(7, 1, &test.c, test.first) // the first had been sent twice
			b.want(again)
			require.NoError(t, b.apply(&test.c, test.first))
			b.want(again)
			require.NoError(t, b.apply(&test.c, test.then))
			b.want(again, test.then)
		})
	}
}

func TestLocalApplyRespondsFirst(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	ok := api.Result{Status: api.StatusOK, Index: 7, Order: 1}
	l, _ := b.ask(c)
	require.NoError(t, b.apply(c, ok))
	b.leader(c, ok)
	b.want(l, ok)
}

func TestLeaderAndLocalApplyDiffer(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	b.ask(c)
	b.leader(c, api.Result{Status: api.StatusOK, Index: 7, Order: 1})
	err := b.apply(c, api.Result{Status: api.StatusNotHeld, Index: 7, Order: 1})
	if err == nil {
		t.Fatal("the difference was not noticed")
	}
}

// Two entries may contain the same renewal, and their results may differ.
func TestResultsOfDifferentEntriesAreNotCompared(t *testing.T) {
	b := newTestPending(t)
	c := clustertest.Renewal(1, 4)
	l, _ := b.ask(c)
	second := api.Result{Status: api.StatusOK, Index: 9, At: 90, Order: 1}
	b.leader(c, second)
	require.NoError(t, b.apply(c, api.Result{Status: api.StatusOK, Index: 8, At: 80, Order: 1}))
	b.want(l, second)
	if b.size() != 1 {
		t.Fatal("forgotten before the entry that the leader spoke of was applied")
	}
	if err := b.apply(c, second); err != nil || b.size() != 0 {
		t.Fatalf("err %v, %d kept", err, b.size())
	}
}

// Duplicates of a command are at two positions of an entry, and in two entries. A duplicate's
// result names the first response's entry, but differs slightly from it.
func TestDuplicatesAreNotDivergence(t *testing.T) {
	c := clustertest.Release(1, 1)
	first := queuedIn(25, 2)
	repeat := queuedIn(25, 1)
	repeat.Order = 0
	for name, leader := range map[string]struct {
		at  api.Index
		pos int
	}{"in one entry": {25, 7}, "in two entries": {26, 0}} {
		b := newTestPending(t)
		l, _ := b.ask(c)
		b.leaderAt(leader.at, leader.pos, c, repeat)
		b.want(l, repeat)
		if err := b.applyAt(25, 0, c, first); err != nil {
			t.Fatalf("%s: got %v; want no error", name, err)
		}
		if err := b.applyAt(leader.at, leader.pos, c, repeat); err != nil || b.size() != 0 {
			t.Fatalf("%s: %v, %d kept", name, err, b.size())
		}
	}
}

// The local apply has responded to a command, which is then retried. Only then does the leader's
// response to the first attempt arrive. It would give a queued acquire its earlier position.
func TestLeaderResponseAfterLocalApply(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	first, then := queuedIn(7, 2), queuedIn(9, 1)
	l, _ := b.ask(c)
	require.NoError(t, b.apply(c, first))
	b.want(l, first)
	again, _ := b.ask(c)
	b.leader(c, first)
	b.want(again)
	b.leader(c, then)
	b.want(again, then)
	if err := b.apply(c, then); err != nil || b.size() != 0 {
		t.Errorf("%v; waits for an apply that was: %v", err, b.size() > 0)
	}
}

// The leader refuses a malformed command, which never enters the log.
func TestLeaderRefuses(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	refusal := api.Result{Status: api.StatusInvalid}
	l, _ := b.ask(c)
	b.leader(c, refusal)
	b.want(l, refusal)
	if b.size() != 0 {
		t.Error("waits for an apply that never comes")
	}
}

func TestSeveralCallersOfOneCommand(t *testing.T) {
	b, c, s := newTestPending(t), clustertest.Release(1, 1), &recordingSender{}
	b.SetRoute(s)
	first, _ := b.ask(c)
	second, at := b.ask(clustertest.Release(1, 1))
	third, _ := b.ask(clustertest.Release(1, 1))
	if len(s.sent) != 3 {
		t.Errorf("sent %d times; a second caller must cause a resend", len(s.sent))
	}
	if sent, withdrawn := b.Withdraw(at); !sent || !withdrawn {
		t.Error("the second caller could not leave")
	}
	ok := api.Result{Status: api.StatusOK, Index: 2}
	b.leader(c, ok)
	b.want(first, ok)
	b.want(second)
	b.want(third, ok)
	if _, withdrawn := b.Withdraw(at); withdrawn {
		t.Error("left twice")
	}
}

// A retry may acknowledge more responses than the first attempt; everything else must be the same.
func TestOneNumberTwoCommands(t *testing.T) {
	b := newTestPending(t)
	b.ask(clustertest.Release(1, 5))
	again := clustertest.Release(1, 5)
	again.Mark, again.Seen = 3, 2
	b.ask(again)
	other := clustertest.Release(1, 5)
	other.Grant = 99
	l := &listener{}
	if _, err := b.Submit(nil, other, nil, l.respond); !errors.Is(err, lockapi.ErrInvalid) {
		t.Errorf("got %v, want ErrInvalid", err)
	}
	if len(l.all) != 0 {
		t.Error("refused and answered")
	}
}

func TestWithdrawnCommandIsNotResent(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	l, at := b.ask(clustertest.Release(1, 1))
	if sent, withdrawn := b.Withdraw(at); sent || !withdrawn {
		t.Errorf("sent %v, withdrawn %v, though there was no leader", sent, withdrawn)
	}
	b.SetRoute(s)
	if len(s.sent) != 0 || len(l.all) != 0 {
		t.Error("sent or answered after it was withdrawn")
	}
}

// A new route causes all commands to be resent.
func TestNewRouteResendsEverything(t *testing.T) {
	b, first, second := newTestPending(t), &recordingSender{}, &recordingSender{}
	b.ask(clustertest.Release(1, 1)) // there is no leader
	b.SetRoute(first)
	b.ask(clustertest.Release(1, 2))
	answered := clustertest.Release(1, 3)
	b.ask(answered)
	b.leader(answered, api.Result{Status: api.StatusOK, Index: 1})
	b.SetRoute(nil)
	b.ask(clustertest.Release(1, 4))
	b.SetRoute(second)
	if len(first.sent) != 3 {
		t.Errorf("the first leader got %v; want 3 commands", first.sent)
	}
	if len(second.sent) != 3 {
		t.Errorf("the second leader got %v; want 1, 2 and 4", second.sent)
	}
}

// A command without a response is resent after four seconds, and the timeout then doubles.
func TestResendWithoutProgress(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	b.SetRoute(s)
	b.ask(clustertest.Release(1, 1))
	var at []time.Duration
	for ; b.at < time.Minute; b.at += 250 * time.Millisecond {
		if b.resend(responseOverdue) > 0 {
			at = append(at, b.at)
		}
	}
	want := []time.Duration{4 * time.Second, 12 * time.Second, 28 * time.Second, 44 * time.Second}
	if len(at) != len(want) {
		t.Fatalf("sent again at %v, want %v", at, want)
	}
	for i := range want {
		if at[i] != want[i] {
			t.Fatalf("sent again at %v, want %v", at, want)
		}
	}
}

// If the leader responds to other commands, it is slow rather than unreachable, so the timeout
// doubles.
func TestResendWhileOthersComplete(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	b.SetRoute(s)
	b.ask(clustertest.Release(1, 1))
	seq := api.Seq(2)
	for ; b.at < 10*time.Second && len(s.sent) < int(seq); b.at += 250 * time.Millisecond {
		c := clustertest.Release(1, seq)
		b.ask(c)
		b.leader(c, api.Result{Status: api.StatusOK, Index: 1})
		seq++
		b.resend(responseOverdue)
	}
	if b.at < 2*resendAfter || b.at > 2*resendAfter+time.Second {
		t.Errorf("sent again at %v, want %v", b.at, 2*resendAfter)
	}
}

// After a response that took three seconds, the next command is resent after six.
func TestResendOnSlowDisks(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	b.SetRoute(s)
	slow := clustertest.Release(1, 1)
	b.ask(slow)
	b.at += 3 * time.Second
	b.leader(slow, api.Result{Status: api.StatusOK, Index: 1})
	b.ask(clustertest.Release(1, 2))
	b.at += 5900 * time.Millisecond
	if n := b.resend(responseOverdue); n != 0 {
		t.Errorf("sent %d again, before the disk had the time", n)
	}
	b.at += 200 * time.Millisecond
	if n := b.resend(responseOverdue); n != 1 {
		t.Errorf("sent %d again, want 1", n)
	}
}

func TestRefusalBeforeTheLogIsFinal(t *testing.T) {
	b, c := newTestPending(t), clustertest.Release(1, 1)
	l, _ := b.ask(c)
	no := api.Result{Status: api.StatusLevel}
	b.leader(c, no)
	b.want(l, no)
	if b.size() != 0 {
		t.Error("waits for an apply that never comes")
	}
}

// A read waits for the local apply, even if the leader has responded, and gets the state.
func TestReadWaitsForLocalApply(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	b.SetRoute(s)
	c := &api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 1, Lo: 2}}
	var view *fsm.View
	l := &listener{}
	_, err := b.Submit(nil, c, &view, l.respond)
	require.NoError(t, err)
	ok := api.Result{Status: api.StatusOK, Index: 3}
	b.leader(c, ok)
	b.want(l)
	b.at = time.Minute
	if n := b.resend(responseOverdue); n != 0 {
		t.Error("sent again though it is in the log")
	}
	require.NoError(t, b.apply(c, ok))
	b.want(l, ok)
	if view == nil {
		t.Error("no view")
	}
}

// After a snapshot install, commands get their responses from it if possible; the rest are resent.
func TestResponsesFromSnapshot(t *testing.T) {
	b, s := newTestPending(t), &recordingSender{}
	known, unknown, kept := clustertest.Release(1, 1), clustertest.Release(1, 2), clustertest.Release(1, 3)
	lk, _ := b.ask(known)
	lu, _ := b.ask(unknown)
	b.ask(kept)
	b.leader(kept, api.Result{Status: api.StatusOK, Index: 5})
	read := &api.Command{Op: api.OpRead, Nonce: api.Nonce{Hi: 1, Lo: 2}}
	var view *fsm.View
	lr := &listener{}
	_, err := b.Submit(nil, read, &view, lr.respond)
	require.NoError(t, err)
	b.leader(read, api.Result{Status: api.StatusOK, Index: 6})
	ok := api.Result{Status: api.StatusOK, Index: 4}
	b.Restored(9, func(k api.Key) (api.Outcome, fsm.Found) {
		if k == known.Key() {
			return responseTo(known, ok), fsm.Completed
		}
		return api.Outcome{}, fsm.NotFound
	})
	b.Respond(nil)
	b.want(lk, ok)
	b.want(lu)
	b.want(lr)
	b.SetRoute(s)
	if len(s.sent) != 2 {
		t.Errorf("sent %v; want the unknown one and the read", s.sent)
	}
	if _, ok := b.unverified[kept.Key()]; ok {
		t.Error("an answer of before the snapshot is kept")
	}
}

// An unknown outcome is never reported as definite, nor a definite one as unknown.
func TestCloseFailsPendingCommands(t *testing.T) {
	b := newTestPending(t)
	unsent, _ := b.ask(clustertest.Release(1, 1))
	b.SetRoute(&recordingSender{deaf: true})
	b.SetRoute(nil)
	late, _ := b.ask(clustertest.Release(1, 2))
	why := errors.New("disk on fire")
	b.Close(why)
	b.Close(lockapi.ErrClosed)
	if len(unsent.all) != 1 || !errors.Is(unsent.all[0].err, lockapi.ErrUnknown) || !errors.Is(unsent.all[0].err, why) {
		t.Errorf("given to a sender: %+v, want ErrUnknown", unsent.all)
	}
	if len(late.all) != 1 || errors.Is(late.all[0].err, lockapi.ErrUnknown) || !errors.Is(late.all[0].err, why) {
		t.Errorf("never sent: %+v, want why", late.all)
	}
	_, err := b.Submit(nil, clustertest.Release(1, 3), nil, late.respond)
	assert.ErrorIs(t, err, why, "after the close")
}

func TestTooManyPendingCommands(t *testing.T) {
	b := newTestPending(t)
	b.ask(clustertest.Release(1, 2))
	b.unverified = make(map[api.Key]leaderResponse, pendingMax)
	for i := range pendingMax - 1 {
		b.unverified[api.Key{Seq: api.Seq(i)}] = leaderResponse{}
	}
	_, err := b.Submit(nil, clustertest.Release(1, 1), nil, func(api.Key, api.Result, error) {})
	if !errors.Is(err, lockapi.ErrOverloaded) || errors.Is(err, lockapi.ErrUnknown) {
		t.Errorf("got %v; want ErrOverloaded, and not ErrUnknown", err)
	}
}

// Two commands have the same sequence number. Neither gets the other's response, from any source
// and however late.
func TestResponsesWithTheSameSequenceNumber(t *testing.T) {
	b, first := newTestPending(t), clustertest.Release(1, 1)
	ok := api.Result{Status: api.StatusOK, Index: 7, Order: 1}
	l, _ := b.ask(first)
	b.leader(first, ok)
	b.want(l, ok)
	again, _ := b.ask(first)
	b.leaderAt(8, 0, first, ok)
	b.want(again, ok)
	other := clustertest.Release(1, 1)
	other.Grant = 99
	l, _ = b.ask(other)
	if err := b.apply(first, ok); err != nil { // a duplicate of the first command
		t.Fatal(err)
	}
	b.leader(first, ok)
	b.want(l)
	reused := api.Result{Status: api.StatusSeqReused, Index: 9, Order: 1}
	b.leader(other, reused)
	b.want(l, reused)
	if err := b.apply(other, reused); err != nil || b.size() != 0 {
		t.Fatalf("%v, %d left", err, b.size())
	}
}

// An overload error means that the command had no effect. So it is not returned for a command that
// a second caller has also sent, even if that caller has left: the duplicate may be in the inbox.
func TestSharedCommandIsNotRetracted(t *testing.T) {
	b, deaf := newTestPending(t), &recordingSender{deaf: true}
	b.SetRoute(deaf)
	_, alone := b.ask(clustertest.Release(1, 1))
	if !b.retract(alone) {
		t.Fatal("a command that went nowhere stays")
	}
	_, first := b.ask(clustertest.Release(1, 2))
	deaf.deaf = false
	_, second := b.ask(clustertest.Release(1, 2))
	if _, withdrawn := b.Withdraw(second); !withdrawn {
		t.Fatal("the second caller has not left")
	}
	if b.retract(first) {
		t.Fatal("taken back, and sent")
	}
}

// A command that was given to a sender at any time may have taken effect.
func TestSentCommandIsUnknown(t *testing.T) {
	why := errors.New("disk on fire")
	for what, send := range map[string]func(b *testPending) []*listener{
		"at once": func(b *testPending) []*listener {
			b.SetRoute(&recordingSender{})
			l, _ := b.ask(clustertest.Release(1, 1))
			return []*listener{l}
		},
		"once there is a leader": func(b *testPending) []*listener {
			l, _ := b.ask(clustertest.Release(1, 1))
			b.SetRoute(&recordingSender{})
			return []*listener{l}
		},
		"by a second caller, just before the first one's is sent again": func(b *testPending) []*listener {
			first, _ := b.ask(clustertest.Release(1, 1))
			b.route = &recordingSender{} // the first step of SetRoute
			second, _ := b.ask(clustertest.Release(1, 1))
			return []*listener{first, second}
		},
	} {
		b := newTestPending(t)
		asked := send(b)
		b.Close(why)
		for i, l := range asked {
			if len(l.all) != 1 || !errors.Is(l.all[0].err, lockapi.ErrUnknown) {
				t.Errorf("%s, caller %d: %+v", what, i, l.all)
			}
		}
	}
}

// If the node fails at an entry, none of that entry's commands is reported as successful.
func TestFailedEntryHasUnknownOutcomes(t *testing.T) {
	b, good, bad := newTestPending(t), clustertest.Release(1, 1), clustertest.Release(1, 2)
	ok, no := api.Result{Status: api.StatusOK, Index: 7}, api.Result{Status: api.StatusNotHeld, Index: 7}
	waits, _ := b.ask(good)
	was, _ := b.ask(bad)
	b.leaderAt(7, 1, bad, ok)
	b.want(was, ok)
	outcomes, commands := []api.Outcome{responseTo(good, ok), responseTo(bad, no)}, []*api.Command{good, bad}
	outcomes[1].Pos = 1
	sum := func(at int) uint32 { return api.Sum(api.AppendCommand(nil, commands[at])) }
	err := b.Applied(7, outcomes, sum, nil)
	if err == nil {
		t.Fatal("the difference was not noticed")
	}
	b.Respond(err)
	if len(waits.all) != 1 || !errors.Is(waits.all[0].err, lockapi.ErrUnknown) || waits.all[0].result != (api.Result{}) {
		t.Errorf("got %+v; want ErrUnknown without a result", waits.all)
	}
	b.want(was, ok)
}

// This node is the leader and refuses some commands, for example because the cluster is forming.
// The next check resends those and no others.
func TestRefusedCommandIsResentSoon(t *testing.T) {
	b := newTestPending(t)
	leader := &recordingSender{}
	b.SetRoute(leader)
	b.ask(clustertest.Release(1, 1))
	leader.deaf = true
	b.ask(clustertest.Release(1, 2))
	if n := b.resend(responseOverdue); n != 1 {
		t.Errorf("%d commands were sent again, want the refused one", n)
	}
	leader.deaf = false
	if n := b.resend(responseOverdue); n != 1 {
		t.Errorf("%d commands were sent again after a second refusal, want 1", n)
	}
	if n := b.resend(responseOverdue); n != 0 {
		t.Errorf("%d commands were sent again without a refusal", n)
	}
}
