package peers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/clustertest"
	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/transport"
)

// Each rule in turn, given what the acceptor knows about b.
func TestCheckMove(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	old := porttest.Address(t)
	at := member.ServerAddress{Ref: b.serverAddress().Ref, Move: 4, Address: old}
	known.set(at)
	announce := func(s MoveState) NodeReport {
		said := b.SelfReport()
		said.MoveState = s
		return said
	}
	for _, s := range []MoveState{{}, {Move: 3}, {Move: 4}} {
		if verdict := a.Check(t.Context(), announce(s)); verdict.Final() != (s.Move < 4) ||
			!strings.Contains(verdict.Reason, "--moved") {
			t.Errorf("%+v: got %+v; want advice to use --moved, final before move 4", s, verdict)
		}
	}
	// M2: another process responds at the announced address.
	said := announce(MoveState{Moved: true})
	said.Boot.Hi++
	if verdict := a.Check(t.Context(), said); verdict.Code != refusedDuplicate {
		t.Errorf("got %+v; want refusedDuplicate", verdict)
	}
	cut := ""
	a.CloseStreams = func(of member.Ref, _ api.Nonce) { cut += of.ID }
	for _, s := range []MoveState{{Moved: true}, {Move: 5}} {
		if verdict := a.Check(t.Context(), announce(s)); verdict != (Refusal{}) || cut != "b" {
			t.Errorf("%+v: %+v, cut %q", s, verdict, cut)
		}
		if got, _ := a.Locate("b"); got != (member.ServerAddress{Ref: at.Ref, Move: 5, Address: b.Address}) {
			t.Errorf("looked for at %+v", got)
		}
		// M4: the process at the old address is refused now.
		left := announce(MoveState{Move: 4})
		left.Address = old
		if verdict := a.Check(t.Context(), left); verdict.Code != refusedMoved {
			t.Errorf("got %+v; want refusedMoved", verdict)
		}
		delete(a.moves, "b")
		cut = ""
	}
	// M3: a canceled check has not shown that the old address is silent.
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if verdict := a.Check(canceled, announce(MoveState{Moved: true})); verdict.Code != RefusedUnavailable {
		t.Errorf("a canceled check: %+v", verdict)
	}
	// As soon as the membership has another address, that one is used.
	if verdict := a.Check(t.Context(), announce(MoveState{Moved: true})); verdict != (Refusal{}) {
		t.Fatalf("got %+v; want no refusal", verdict)
	}
	at = member.ServerAddress{Ref: at.Ref, Move: 6, Address: porttest.Address(t)}
	known.set(at)
	if got, _ := a.Locate("b"); got != at {
		t.Errorf("looked for at %+v", got)
	}
}

// A pod has a new address after each restart. Its streams arrive together, and each is checked.
func TestMoveIsLoggedOnceAsInfo(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	old := member.ServerAddress{Ref: b.serverAddress().Ref, Address: porttest.Address(t)}
	said := b.SelfReport()
	said.Moved = true
	committed := member.ServerAddress{Ref: old.Ref, Move: 1, Address: b.Address}
	for _, atEnd := range []member.ServerAddress{old, old, committed} {
		known.set(atEnd)
		a.Locate("b") // forgets a move that has been committed
		require.Zero(t, a.checkMove(t.Context(), old, said))
	}
	require.Regexp(t, `^\S+ level=INFO msg="a member has moved".*\n$`, a.log.String())
}

// b's DNS name resolves to another process, which runs on a copy of its disk. The original might
// still be running, so its streams are closed.
//
//fault:disk-copy-votes
func TestNameOfAnotherProcess(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	known.set(b.serverAddress())
	var kept []api.Nonce
	a.CloseStreams = func(of member.Ref, except api.Nonce) {
		if of == b.serverAddress().Ref {
			kept = append(kept, except)
		}
	}
	check := func() {
		t.Helper()
		if verdict := a.Check(t.Context(), b.SelfReport()); verdict != (Refusal{}) {
			t.Fatalf("got %+v; want no refusal", verdict)
		}
	}
	check()
	check()
	first := api.Nonce(b.Boot)
	b.Boot.Hi++
	check()
	if want := []api.Nonce{first, api.Nonce(b.Boot)}; !slices.Equal(kept, want) {
		t.Errorf("only streams with %v are left, in turn, not with %v", kept, want)
	}
}

// After a restart, b's DNS name briefly resolves to another member, or to the checking node. b is
// refused until the name is correct, but does not stop.
func TestNameOfAnotherMember(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	c := startPeer(t, t.TempDir(), "c", member.ClusterID{1}, known)
	for _, wrong := range []string{c.Address, a.Address} {
		said := b.SelfReport()
		said.Address = wrong
		known.set(member.ServerAddress{Ref: b.serverAddress().Ref, Address: wrong})
		if verdict := a.Check(t.Context(), said); verdict == (Refusal{}) || verdict.Final() {
			t.Errorf("at %s: %+v", wrong, verdict)
		}
	}
	known.set(b.serverAddress())
	if verdict := a.Check(t.Context(), b.SelfReport()); verdict != (Refusal{}) {
		t.Errorf("the name is right: %+v", verdict)
	}
}

// A stream to one member never counts as a stream to another.
func TestStreamIsToAMember(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	_, err := a.DialAt(t.Context(), transport.KindRaft, member.ServerAddress{Ref: member.Ref{ID: "c"}, Address: b.Address})
	clustertest.WantError(t, err, "responded at "+b.Address+", where node c/")
	c, err := a.DialAt(t.Context(), transport.KindRaft, b.serverAddress())
	require.NoError(t, err)
	c.Close()
}

// A copy of a moved member's directory runs at a third address, without confirmation. The moves in
// its log lead to the original's address, not its own. Nodes that do not know of those moves must
// not treat them as a confirmation.
func TestCopyOfAMovedMember(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	a.knows(t, member.ServerAddress{Ref: b.serverAddress().Ref, Address: porttest.Address(t)})
	b.knows(t, member.ServerAddress{Ref: b.serverAddress().Ref, Move: 1, Address: porttest.Address(t)})
	clustertest.WantError(t, b.open(t, a), "--moved")
	clustertest.WantError(t, <-b.failed, "permanently refused")
}

// b has moved with a correct confirmation and was accepted. It moves back before its new address
// was committed, because there is no leader. The confirmation at the old address counts, too.
func TestMoveTakenBack(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	known.set(b.serverAddress())
	a.moves["b"] = move{
		from: b.Address, to: member.ServerAddress{Ref: b.serverAddress().Ref, Move: 1, Address: porttest.Address(t)},
	}
	b.Moved = true
	assert.NoError(t, b.open(t, a), "b, where the membership has it, with confirmation")
}

// a was the leader, and only its log has "b is at X after its first move". Another leader has
// committed "b is at Y after its first move". b, at Y, contacts a before a has caught up. It is
// refused, but not permanently.
func TestUncommittedMoveStopsNoNode(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	a.knows(t, member.ServerAddress{Ref: b.serverAddress().Ref, Move: 1, Address: porttest.Address(t)})
	b.knows(t, member.ServerAddress{Ref: b.serverAddress().Ref, Move: 1, Address: b.Address})
	_ = b.open(t, a)
	select {
	case err := <-b.failed:
		t.Errorf("a member that is where the cluster has it is stopped for good: %v", err)
	default:
	}
}

func TestMoveEndsDialsToTheOldAddress(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	old, err := net.Listen("tcp", porttest.Address(t))
	require.NoError(t, err)
	at := member.ServerAddress{Ref: b.serverAddress().Ref, Address: old.Addr().String()}
	known.set(at)
	dialed := make(chan error, 1)
	go func() {
		_, err := a.DialAt(t.Context(), transport.KindRaft, at)
		dialed <- err
	}()
	silent, err := old.Accept()
	require.NoError(t, errors.Join(err, old.Close()))
	defer silent.Close()
	b.Moved = true
	require.Zero(t, a.Check(t.Context(), b.SelfReport()))
	require.ErrorIs(t, <-dialed, context.Canceled)
}

// Exactly the refusals that need an operator stop the node.
func TestFinalRefusals(t *testing.T) {
	for code, final := range map[refusalCode]bool{
		RefusedRemoved: true, RefusedIncompatible: true, refusedMoved: true, refusedDuplicate: true,
		RefusedUnavailable: false, RefusedUnknown: false, RefusedNotLeader: false, RefusedInvalidStep: false,
		RefusedIDInUse: false, RefusedUnreachable: false,
	} {
		stopped := false
		p := New(Options{Fail: func(error) { stopped = true }})
		if err := p.HandleRefusal("a", Refusal{Code: code}); err == nil || stopped != final {
			t.Errorf("%q: %v, stopped %t", code, err, stopped)
		}
	}
}

// A refusal is logged again only with another reason, or after the peer was accepted.
func TestRepeatedRefusalsAreLoggedOnce(t *testing.T) {
	var log strings.Builder
	p := New(Options{Logger: slog.New(slog.NewTextHandler(&log, nil))})
	for _, why := range []error{transport.ErrKey, transport.ErrKey, transport.ErrCluster, nil, transport.ErrCluster} {
		p.LogRefusal("b", why)
	}
	if strings.Count(log.String(), "\n") != 3 {
		t.Errorf("got %v; want three lines", log.String())
	}
}

func TestStateAboutPeersIsBounded(t *testing.T) {
	p := New(Options{})
	for i := range rememberedMax + 1 {
		id := fmt.Sprint(i)
		p.Changed(id, transport.ErrKey)
		p.rememberPeer(NodeReport{Ref: member.Ref{ID: id}})
		p.NoteClock(id, 1)
	}
	if max(len(p.lastRefusals), len(p.verified), len(p.clocks)) > rememberedMax {
		t.Errorf("%d refusals, %d processes, %d clocks", len(p.lastRefusals), len(p.verified), len(p.clocks))
	}
}

// Only the member itself, in this cluster, can vouch for a state.
func TestQueryChecksWhoResponds(t *testing.T) {
	known := newMemberList(t)
	a := startPeer(t, t.TempDir(), "a", member.ClusterID{1}, known)
	b := startPeer(t, t.TempDir(), "b", member.ClusterID{1}, known)
	known.set(b.serverAddress())
	known.set(member.ServerAddress{Ref: member.Ref{ID: "absent"}, Address: b.Address})
	known.set(startPeer(t, t.TempDir(), "wiped", member.ClusterID{}, known).serverAddress())
	for id, want := range map[string]bool{"b": true, "absent": false, "wiped": false} {
		if _, err := a.Query(t.Context(), id, Request{Kind: RequestIdentify}); (err == nil) != want {
			t.Errorf("%s: got %v; want success: %t", id, err, want)
		}
	}
}
