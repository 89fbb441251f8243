package leader

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// ttlOfAll is a machine whose sessions all have one TTL.
type ttlOfAll time.Duration

func (t ttlOfAll) TTL(api.SessionID) time.Duration { return time.Duration(t) }
func (ttlOfAll) SetProposing(bool)                 {}

func formed() bool { return false }

func testInbox(ttl api.Duration) (*inbox, *time.Duration) {
	at := new(time.Duration)
	return newInbox(Options{
		Now: func() time.Duration { return *at }, Machine: ttlOfAll(ttl), Forming: formed, OnFull: func() {},
	}), at
}

func woken(b *inbox) bool {
	select {
	case <-b.wake:
		return true
	default:
		return false
	}
}

func (b *inbox) putCommand(c *api.Command) bool {
	return b.Put(c.Op, c.Session, api.AppendCommand(nil, c))
}

// encoded returns commands as another node sends them.
func encoded(commands ...api.Command) (all []fsm.Encoded) {
	for i := range commands {
		c := &commands[i]
		raw := api.AppendCommand(nil, c)
		all = append(all, fsm.Encoded{Raw: raw, Op: c.Op, Session: c.Session, Sum: api.Sum(raw)})
	}
	return all
}

func TestRenewalsWaitToBeBatched(t *testing.T) {
	b, at := testInbox(4 * api.Second) // a twentieth is 200 ms
	var got batch
	b.putCommand(clustertest.Renewal(1, 1))
	if !woken(b) {
		t.Error("the proposer must know when to look again")
	}
	*at = 150 * time.Millisecond
	b.putCommand(clustertest.Renewal(2, 1))
	if woken(b) {
		t.Error("woken for a renewal that is due later than the first")
	}
	if taken, again := b.take(&got, 0); taken || again != 200*time.Millisecond {
		t.Errorf("taken %v, again at %v; want nothing before 200 ms", taken, again)
	}
	*at = 200 * time.Millisecond
	if taken, _ := b.take(&got, 0); !taken || len(got.items) != 2 {
		t.Errorf("taken %v, %d renewals, want 2", taken, len(got.items))
	}
	if taken, again := b.take(&got, 0); taken || again != 0 {
		t.Errorf("an empty inbox gave %v, %v", taken, again)
	}
}

func TestRenewalsLeaveWithOtherCommands(t *testing.T) {
	b, _ := testInbox(api.Hour)
	b.putCommand(clustertest.Renewal(1, 1))
	woken(b)
	b.putCommand(clustertest.Release(2, 1))
	if !woken(b) {
		t.Error("not woken for a command that does not wait")
	}
	b.putCommand(clustertest.Renewal(3, 1))
	var got batch
	if taken, _ := b.take(&got, 0); !taken || len(got.items) != 3 {
		t.Errorf("taken %v, %d commands, want all 3", taken, len(got.items))
	}
}

func TestInboxWaitsForTheShortestTTL(t *testing.T) {
	b, _ := testInbox(api.Hour)
	b.putCommand(clustertest.Renewal(1, 1))
	if _, again := b.take(&batch{}, 0); again != batchDelayMax {
		t.Errorf("a long TTL waits %v, want %v", again, batchDelayMax)
	}
	b.Machine = ttlOfAll(500 * time.Millisecond)
	woken(b)
	b.putCommand(clustertest.Renewal(2, 1))
	if !woken(b) {
		t.Error("not woken for a renewal that is due sooner")
	}
	if _, again := b.take(&batch{}, 0); again != 25*time.Millisecond {
		t.Errorf("waits %v, want 25 ms", again)
	}
}

func TestInboxRefusesWhenFullOrClosed(t *testing.T) {
	b, _ := testInbox(api.Hour)
	big := make([]byte, 1<<20)
	n := 0
	for b.Put(api.OpRelease, 1, big) {
		n++
	}
	if n != inboxBytesMax>>20 {
		t.Errorf("took %d MiB", n)
	}
	b, _ = testInbox(api.Hour)
	b.putCommand(clustertest.Release(1, 1))
	b.close()
	if b.putCommand(clustertest.Release(1, 2)) {
		t.Error("a closed inbox took a command")
	}
	if taken, _ := b.take(&batch{}, 0); taken {
		t.Error("a closed inbox still gives")
	}
}

// No client command is accepted until a quorum of the initial members are voters, because it would
// be acknowledged with only one copy on disk.
func TestInboxOfAFormingCluster(t *testing.T) {
	forming := true
	b, _ := testInbox(0)
	b.Forming = func() bool { return forming }
	acquire, read := acquireOf(1), api.Command{Op: api.OpRead, Nonce: api.Nonce{Lo: 1}}
	if b.Put(acquire.Op, 1, api.AppendCommand(nil, &acquire)) || b.PutAll(nil, encoded(read, acquire)) {
		t.Error("a client's command was taken")
	}
	if !b.PutAll(nil, encoded(read)) || !b.Put(api.OpLevel, 0, nil) {
		t.Error("a read or a feature level was not taken")
	}
	forming = false
	if !b.Put(acquire.Op, 1, api.AppendCommand(nil, &acquire)) || !b.PutAll(nil, encoded(acquire)) {
		t.Error("a client's command was not taken by a cluster that has formed")
	}
}

// The first command after one that came too early wakes the proposer.
func TestInboxAfterARefusal(t *testing.T) {
	forming := true
	b, _ := testInbox(0)
	b.Forming = func() bool { return forming }
	acquire := acquireOf(1)
	if b.putCommand(&acquire) || woken(b) {
		t.Error("a client's command was taken")
	}
	forming = false
	if !b.putCommand(&acquire) || !woken(b) {
		t.Error("the proposer does not hear of a command")
	}
}

func acquireOf(seq api.Seq) api.Command {
	return api.Command{
		Op: api.OpAcquire, Session: 1, Seq: seq, Mark: 1,
		Specs: []api.LockSpec{{Name: "x", Kind: api.KindLock, Mode: api.Exclusive}},
	}
}

// An inbox fills to the last byte, and reports itself full once the largest command no longer fits.
func TestInboxLimit(t *testing.T) {
	b, _ := testInbox(0)
	refusals := 0
	b.InboxBytes, b.OnFull = api.EntrySizeMax+1, func() { refusals++ }
	for i, c := range []struct {
		size           int
		accepted, full bool
	}{{1, true, false}, {1, true, true}, {api.EntrySizeMax, false, true}, {api.EntrySizeMax - 1, true, true}} {
		if got := b.Put(api.OpRelease, 1, make([]byte, c.size)); got != c.accepted || (b.Full() != nil) != c.full {
			t.Errorf("command %d: accepted: %t, %v", i, got, b.Full())
		}
	}
	if b.Size() != b.InboxBytes || refusals != 1 || !b.PutAll(nil, nil) {
		t.Errorf("%d bytes, %d refusals, or an empty frame was refused", b.Size(), refusals)
	}
}

// The proposer is woken only when a batch reaches its minimum size or becomes due sooner.
func TestInboxWakesOncePerBatch(t *testing.T) {
	for _, command := range []*api.Command{clustertest.Release(1, 1), clustertest.Renewal(1, 1)} {
		b, _ := testInbox(api.Hour)
		b.take(new(batch), 2)
		for n := 1; n <= 4; n++ {
			b.putCommand(command)
			if woken(b) != (n == 2) {
				t.Errorf("%v %d: woken: %t", command.Op, n, n != 2)
			}
		}
	}
}

// Buffers are reused, unless a burst has made them large.
func TestBatchReset(t *testing.T) {
	for size, want := range map[int]int{inboxKeepMax: inboxKeepMax, inboxKeepMax + 1: 0} {
		b := batch{raw: make([]byte, size)}
		b.reset()
		if len(b.raw) != 0 || cap(b.raw) != want {
			t.Errorf("a buffer of %d bytes keeps %d", size, cap(b.raw))
		}
	}
}

// A frame that cannot be delayed reads neither the clock nor any TTL, which would wait for Apply.
func TestUrgentFrameIsCheap(t *testing.T) {
	b := newInbox(Options{Forming: formed}) // reading either would panic
	if !b.PutAll(nil, encoded(*clustertest.Release(1, 1), *clustertest.Renewal(1, 1))) || !woken(b) {
		t.Error("the frame was refused, or the proposer was not woken")
	}
}

func TestFullBatchOfRenewalsDoesNotWait(t *testing.T) {
	b, _ := testInbox(api.Hour)
	for n := 1; n <= delayedMax+1; n++ {
		b.putCommand(clustertest.Renewal(api.SessionID(n), 1))
		if taken, _ := b.take(new(batch), 0); taken != (n > delayedMax) {
			t.Fatalf("%d renewals: taken is %t", n, taken)
		}
	}
}
