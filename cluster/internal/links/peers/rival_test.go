package peers

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster/internal/membership/member"
	"github.com/lockd-io/lockd/transport"
)

// startRivals starts two peers of different clusters.
func startRivals(t *testing.T) (a, b *testPeer) {
	return startPeer(t, t.TempDir(), "a", member.ClusterID{1}, newMemberList(t)),
		startPeer(t, t.TempDir(), "b", member.ClusterID{2}, newMemberList(t))
}

// dialRefused returns once both peers have handled the refusal.
func (p *testPeer) dialRefused(t *testing.T, kind transport.Kind, to *testPeer) {
	t.Helper()
	_, err := p.Dial(t.Context(), kind, to.Address)
	require.Error(t, err)
	<-to.errs
}

// ageRivals simulates a silence of more than d.
func (p *testPeer) ageRivals(d time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for address, c := range p.rivals {
		c.at = c.at.Add(-d - time.Second)
		p.rivals[address] = c
	}
}

func TestRivalIsReportedOnBothSidesUntilItIsGone(t *testing.T) {
	a, b := startRivals(t)
	a.dialRefused(t, transport.KindGossip, b)
	for range 2 {
		for _, p := range []*testPeer{a, b} {
			require.NotNil(t, p.Rival())
			p.ageRivals(rivalReportedFor)
			require.Nil(t, p.Rival(), "a silent rival is still reported")
		}
		a.redialRivals(t.Context())
		require.Equal(t, &member.Rival{Cluster: member.ClusterID{2}, ID: "b", Address: b.Address}, a.Rival())
		<-b.errs
		require.Equal(t, &member.Rival{Cluster: member.ClusterID{1}, ID: "a", Address: "127.0.0.1"}, b.Rival())
	}
	b.dialRefused(t, transport.KindGossip, a)
	require.Equal(t, a.Address, b.Rival().Address, "the full address is known")

	a.ageRivals(rivalDialedFor)
	a.redialRivals(t.Context())
	require.Nil(t, a.Rival(), "a silent rival is dialed forever")
}

func TestRivalIsLoggedOnce(t *testing.T) {
	a, b := startRivals(t)
	for range 2 {
		a.dialRefused(t, transport.KindGossip, b)
	}
	for _, p := range []*testPeer{a, b} {
		require.Equal(t, 1, strings.Count(p.log.String(), "level=ERROR"))
	}
}

func TestEmptiedRivalIsForgotten(t *testing.T) {
	a, b := startRivals(t)
	emptied := startPeer(t, t.TempDir(), "b", member.ClusterID{}, newMemberList(t))
	a.noteRival(b.handshakeIdentity(), emptied.Address, true)
	a.redialRivals(t.Context())
	require.Nil(t, a.Rival())
}

func TestClientsAndStrangersRaiseNoRival(t *testing.T) {
	a, b := startRivals(t)
	a.dialRefused(t, transport.KindControl, b) // as for lockd members add
	a.key = transport.NewKey([]byte("the key of a stranger"))
	a.dialRefused(t, transport.KindGossip, b)
	require.Nil(t, a.Rival())
	require.Nil(t, b.Rival())
}

func TestRivalsAreBounded(t *testing.T) {
	a, b := startRivals(t)
	for i := range 2 * rivalsMax {
		a.ageRivals(rivalReportedFor)
		a.noteRival(b.handshakeIdentity(), fmt.Sprint("10.0.0.", i), false)
		require.NotNil(t, a.Rival(), "old contacts hide a new one")
	}
	require.Len(t, a.rivals, rivalsMax)
}
