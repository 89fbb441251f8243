package session

import (
	"slices"
	"testing"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
)

// A node serves all Redis, etcd and HTTP clients through one session, which allocates sequence
// numbers to their identities round-robin. An identity that sends thousands of commands delays
// another's acquire or release by only a few commands.
func TestIdentitiesTakeTurns(t *testing.T) {
	for _, flood := range []Priority{Ordinary, Urgent} {
		for _, modest := range []Priority{Ordinary, Urgent} {
			s := &Session{window: newWindow(1)}
			var sent []fsm.Seq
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
