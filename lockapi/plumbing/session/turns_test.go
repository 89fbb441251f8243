package session

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A node serves all Redis, etcd and HTTP clients through one session, which allocates sequence
// numbers to their identities round-robin. An identity that sends thousands of commands delays
// another's acquire or release by only a few commands.
func TestIdentitiesTakeTurns(t *testing.T) {
	for _, flood := range []Priority{Ordinary, Urgent} {
		for _, modest := range []Priority{Ordinary, Urgent} {
			s := &Session{window: newWindow()}
			var sent []api.Seq
			for s.canIssue(Urgent) {
				sent = append(sent, s.take(Urgent, ""))
			}
			var greedy []*wait.Turn[seqWaiter]
			for range 5000 {
				greedy = append(greedy, s.queueOf(flood).Add("mallory", seqWaiter{ready: make(chan struct{})}))
			}
			late := s.queueOf(modest).Add("alice", seqWaiter{ready: make(chan struct{})})
			left := s.queueOf(modest).Add("alice", seqWaiter{ready: make(chan struct{})})
			s.queueOf(modest).Remove(left)
			for _, seq := range sent[:2*reservedNumbers+20] {
				s.settleSeq(seq)
			}
			if late.Value.seq == 0 || left.Value.seq != 0 {
				t.Errorf("flood %d, rank %d: the other identity waits", flood, modest)
			}
			if served := slices.IndexFunc(greedy, func(t *wait.Turn[seqWaiter]) bool { return t.Value.seq == 0 }); served < 8 {
				t.Errorf("flood %d, rank %d: %d of the first identity's", flood, modest, served)
			}
		}
	}
}

// Urgent commands may use the reserved slots, even while the session closes. Once they have
// overtaken enough waiting commands, the two kinds alternate.
func TestUrgentCommandsGoFirst(t *testing.T) {
	s := testSession(t, silent{})
	for s.canIssue(Ordinary) {
		s.take(Ordinary, "")
	}
	var ordinary []*wait.Turn[seqWaiter]
	for range 4 {
		ordinary = append(ordinary, s.ordinary.Add("", seqWaiter{ready: make(chan struct{})}))
	}
	s.closing = true
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so that issue does not wait
	_, err := s.issue(ended, new(api.Command), nil, Ordinary)
	assert.ErrorIs(t, err, backend.ErrClosed, "an ordinary command while closing")
	urgent := func() (n int) {
		for c := new(api.Command); ; n++ {
			if _, err := s.issue(ended, c, nil, Urgent); err != nil || n > api.WindowSize {
				return n
			}
			s.settleSeq(c.Seq)
		}
	}
	if n := urgent(); n != reservedNumbers {
		t.Errorf("%d urgent commands went first", n)
	}
	for i := range 3 {
		s.settleSeq(api.Seq(i + 1))
		if n := urgent(); n != 1 || ordinary[i].Value.seq == 0 || ordinary[i+1].Value.seq != 0 {
			t.Errorf("%d urgent commands after ordinary command %d", n, i)
		}
	}
}

// An identity may use reserved slots only for urgent commands, and they count toward its share.
func TestShareOfAnIdentity(t *testing.T) {
	for p, slots := range map[Priority]int{Ordinary: api.WindowSize - reservedNumbers, Urgent: api.WindowSize} {
		s := &Session{window: newWindow()}
		for s.canIssueTo("a", p) {
			s.take(p, "a")
		}
		if s.window.inUse != slots*3/4 || !s.canIssueTo("b", p) {
			t.Errorf("priority %d: %d of %d slots", p, s.window.inUse, slots)
		}
	}
}
