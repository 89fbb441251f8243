package server

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/wiring"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
	"github.com/lockd-io/lockd/transport/serving/diagnose"
)

// A grayHost runs one node, with faults on the connections that it dials.
type grayHost struct {
	memnet.Host
	*Server
	id, address string
	noNew       sync.Map // the addresses to which new connections hang
	noJumbo     sync.Map // the addresses to which a jumbo frame vanishes
	dials       atomic.Int32
}

func (h *grayHost) Dial(ctx context.Context, address string) (net.Conn, error) {
	h.dials.Add(1)
	if _, hangs := h.noNew.Load(address); hangs {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	conn, err := h.Host.Dial(ctx, address)
	if _, drops := h.noJumbo.Load(address); drops && err == nil {
		conn = smallConn{conn}
	}
	return conn, err
}

type smallConn struct{ net.Conn }

func (c smallConn) Write(b []byte) (int, error) {
	if len(b) > 9000 {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// startGray starts three nodes with TLS, in virtual time.
func startGray(t *testing.T, roundTrip time.Duration) (network *memnet.Network, leader, a, b *grayHost) {
	network = memnet.New(roundTrip / 2)
	var hosts []*grayHost
	var addresses []string
	for i := range 3 {
		host := network.Host(fmt.Sprint("10.0.0.", i+1))
		hosts = append(hosts, &grayHost{Host: host, id: fmt.Sprint("n", i), address: host.Address()})
		addresses = append(addresses, hosts[i].address)
	}
	for _, h := range hosts {
		node := cluster.Config{
			ID: h.id, DataDir: t.TempDir(), Listen: h.address, Join: addresses, BootstrapExpect: 3,
			BootstrapWait: time.Millisecond,
			Wiring:        wiring.Extras{Network: h, Clock: bubble.Clock},
		}
		s, err := Open(Config{PublicHandler: true, Node: node, Key: fleetOf("a").Key})
		require.NoError(t, err)
		t.Cleanup(func() { assert.NoError(t, s.Abort()) })
		h.Server = s
	}
	kit.WaitFor(t, "any node to be dispensable", func() bool {
		return !slices.ContainsFunc(hosts, func(h *grayHost) bool { return !hosts[0].okToStop(t, h).OK })
	})
	id, _ := hosts[0].Node().Leader()
	i := slices.IndexFunc(hosts, func(h *grayHost) bool { return h.id == id })
	leader, hosts = hosts[i], slices.Delete(slices.Clone(hosts), i, i+1)
	return network, leader, hosts[0], hosts[1]
}

func (h *grayHost) get(path string) *httptest.ResponseRecorder {
	page := httptest.NewRecorder()
	h.Handler().ServeHTTP(page, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	return page
}

func (h *grayHost) okToStop(t *testing.T, other *grayHost) (verdict admin.StopVerdict) {
	require.NoError(t, json.Unmarshal(h.get("/v1/members/"+other.id+"/ok-to-stop").Body.Bytes(), &verdict))
	return verdict
}

func (h *grayHost) findings(t *testing.T) []diagnose.Finding {
	var r diagnose.FindingsResponse
	require.NoError(t, json.Unmarshal(h.get("/v1/findings").Body.Bytes(), &r))
	return r.Findings
}

func TestFollowersCannotConnect(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		testBrokenLink(t, "cannot connect to", func(h *grayHost) *sync.Map { return &h.noNew })
	})
}

func TestFollowersLoseJumboFrames(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		testBrokenLink(t, "MTU", func(h *grayHost) *sync.Map { return &h.noJumbo })
	})
}

// The followers' old connections live on, and the previous check has just succeeded.
func testBrokenLink(t *testing.T, problem string, fault func(*grayHost) *sync.Map) {
	_, leader, a, b := startGray(t, time.Millisecond)
	fault(b).Store(a.address, true)
	verdict := leader.okToStop(t, leader)
	require.Len(t, verdict.Reasons, 1)
	assert.False(t, verdict.OK)
	assert.Contains(t, verdict.Reasons[0], problem)
	assert.True(t, leader.okToStop(t, a).OK, "a follower is dispensable")

	found := leader.findings(t)
	require.Len(t, found, 1)
	assert.Equal(t, verdict.Reasons[0]+"; if "+leader.id+" stops, the cluster loses quorum", found[0].Problem)

	fault(b).Clear()
	assert.Empty(t, leader.findings(t))
}

func TestScrapesCheckLinks(t *testing.T) { bubble.Test(t, testScrapesCheckLinks) }

func testScrapesCheckLinks(t *testing.T) {
	_, leader, a, b := startGray(t, time.Millisecond)
	time.Sleep(time.Minute)
	dialsOfAPoll := func() int32 {
		before := a.dials.Load()
		leader.Node().Serving().MembersHealth(t.Context())
		return a.dials.Load() - before
	}
	assert.EqualValues(t, 2, dialsOfAPoll(), "an old success was reused")
	assert.Zero(t, dialsOfAPoll(), "a recent success was not reused")

	a.noNew.Store(b.address, true)
	time.Sleep(time.Minute)
	// These polls wait, and the count includes any other dial meanwhile. Two checks each would
	// be 4.
	assert.Contains(t, []int32{2, 3}, dialsOfAPoll()+dialsOfAPoll(), "a check in flight was not shared")
	time.Sleep(time.Minute)
	page := leader.get("/metrics").Body.String()
	assert.Contains(t, page, `lockd_findings{check="redundancy",severity="warning"} 1`)
	assert.Contains(t, page, `lockd_findings{check="down",severity="warning"} 0`)
}

func TestNodeThatOnlyTheLeaderCannotReach(t *testing.T) {
	bubble.Test(t, testNodeThatOnlyTheLeaderCannotReach)
}

func testNodeThatOnlyTheLeaderCannotReach(t *testing.T) {
	network, leader, a, b := startGray(t, time.Millisecond)
	network.Cut(leader.Host, a.Host)
	network.Cut(a.Host, leader.Host)
	time.Sleep(10 * time.Second)
	found := leader.findings(t)
	require.Len(t, found, 1)
	assert.Contains(t, found[0].Problem, "cannot connect to "+a.id)
	assert.True(t, leader.okToStop(t, a).OK)
	assert.False(t, leader.okToStop(t, b).OK)
	assert.False(t, b.okToStop(t, leader).OK, "a has no leader, and might lag")

	require.NoError(t, a.Abort())
	assert.Equal(t, "down", leader.findings(t)[0].Check)
	assert.Equal(t, []string{a.id + ": no response"}, leader.okToStop(t, b).Reasons)
}

func TestDistantVotersAreRedundant(t *testing.T) { bubble.Test(t, testDistantVotersAreRedundant) }

func testDistantVotersAreRedundant(t *testing.T) {
	_, leader, a, _ := startGray(t, 200*time.Millisecond)
	assert.Empty(t, a.findings(t))
	assert.Equal(t, http.StatusBadRequest, leader.get("/v1/members/stranger/ok-to-stop").Code)
}

func TestRecentSuccessDoesNotOutliveAVoter(t *testing.T) {
	bubble.Test(t, testRecentSuccessDoesNotOutliveAVoter)
}

func testRecentSuccessDoesNotOutliveAVoter(t *testing.T) {
	_, leader, a, _ := startGray(t, time.Millisecond)
	require.NoError(t, a.Abort())
	time.Sleep(5 * time.Second) // the probes notice, and the last checks are still recent
	for _, h := range leader.Node().Serving().MembersHealth(t.Context()) {
		assert.Equal(t, h.Responded, h.LinkChecks[a.id].Fault == admin.LinkConnect, h.ID)
	}
}
