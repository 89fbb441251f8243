package membership

import (
	"context"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/links/peers"
	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

func (m *testManager) silentFor(d time.Duration) { m.Silence = func() time.Duration { return d } }

func silencePoll(last api.Index) peers.Request {
	return peers.Request{Silent: true, Check: fsm.Check{Index: last}}
}

// An exit is noticed without any silence, and confirms none.
func TestExitIsNotSilence(t *testing.T) {
	m := newTestManager(t, "A -B C")
	m.follow("b")
	m.silentFor(0)
	m.StreamWatch.lost <- struct{}{}
	_, symptom := m.awaitSymptom(t.Context())
	assert.Equal(t, Exited, symptom)
	assert.NotZero(t, m.ConfirmLeaderDown(silencePoll(1)).Refusal)
}

func TestLeaderIsHeardAgainDuringThePoll(t *testing.T) {
	m := newTestManager(t, "C D E")
	gone := m.follow("e")
	m.script(func(_ string, q peers.Request) peers.Reply {
		assert.True(t, q.Silent, "the poll names the symptom")
		return peers.Reply{}
	})
	m.silentFor(heartbeat)
	assert.Len(t, m.AwaitSlot(t.Context(), gone, Silent), 2, "the silent leader is no supporter")
	m.elapse(0, func() { m.silentFor(0) })
	assert.Nil(t, m.AwaitSlot(t.Context(), gone, Silent))
}

// A follower notices silence after exactly one timeout. If it is polled shortly before, it waits.
func TestSilenceTakesOneTimeout(t *testing.T) {
	newTestManager(t, "A B C").inBubble(t, 10*heartbeat, func(ctx context.Context, m *Manager) {
		heard := time.Now()
		m.Silence = func() time.Duration { return time.Since(heard) }
		for symptom := Symptom(""); symptom != Silent && ctx.Err() == nil; {
			_, symptom = m.awaitSymptom(ctx)
		}
		assert.Equal(t, heartbeat, m.Silence())

		heard = time.Now().Add(-heartbeat / 4)
		assert.NotZero(t, m.ConfirmLeaderDown(silencePoll(1)).Refusal)
		time.Sleep(heartbeat / 2)
		assert.EqualValues(t, 1, m.ConfirmLeaderDown(silencePoll(1)).Check.Index)
	})
}

// A node whose Raft is already a candidate cannot campaign, and supports a follower that can win.
func TestCandidateConfirmsSilence(t *testing.T) {
	m := newTestManager(t, "A B C")
	m.silentFor(heartbeat)
	m.network.Connect("c", m.network)
	timeout := &raft.TimeoutNowRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}
	require.NoError(t, m.network.TimeoutNow("", "c", timeout, &raft.TimeoutNowResponse{}))
	assert.False(t, m.followsSilentLeader())
	assert.Zero(t, m.ConfirmLeaderDown(silencePoll(1)), "for an equal log")
	assert.NotZero(t, m.ConfirmLeaderDown(silencePoll(0)).Refusal, "for a shorter log")

	m.silentFor(0)
	m.campaignEnd.Store(int64(heartbeat))
	assert.EqualValues(t, 1, m.ConfirmLeaderDown(silencePoll(1)).Check.Index, "in its own slot")
}

// A candidate that this node has voted for might have won. One that it has refused might need it.
func TestVoterGivesUpItsSlot(t *testing.T) {
	for _, granted := range []bool{true, false} {
		m := newTestManager(t, "C D E")
		m.network.Connect("c", m.network)
		vote := &raft.RequestVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}, Term: 5}
		if granted {
			vote.LastLogTerm, vote.LastLogIndex = 1, 1
		}
		m.script(func(string, peers.Request) peers.Reply {
			var response raft.RequestVoteResponse
			assert.NoError(t, m.network.RequestVote("", "c", vote, &response))
			assert.Equal(t, granted, response.Granted)
			return peers.Reply{}
		})
		assert.Equal(t, granted, m.AwaitSlot(t.Context(), m.follow("e"), Exited) == nil)
	}
}

// A voter that has made way takes no slot, and keeps no other voter from its own.
func TestVoterThatHasMadeWayRanksLast(t *testing.T) {
	m := newTestManager(t, "C D E")
	m.script(func(string, peers.Request) peers.Reply { return peers.Reply{} })
	m.silentFor(heartbeat)
	m.HoldsBack = func() bool { return true }
	assert.Nil(t, m.AwaitSlot(t.Context(), m.follow("e"), Silent))
	assert.Zero(t, m.ConfirmLeaderDown(silencePoll(1)), "for an equal log")
	assert.NotZero(t, m.ConfirmLeaderDown(silencePoll(0)).Refusal, "for a shorter log")
}
