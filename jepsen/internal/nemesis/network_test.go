package nemesis

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit/netns"
)

// A fault that affects no packet would make every service look safe. Host 0 is a client, and the
// fault hits server 1.
func TestFilters(t *testing.T) {
	hosts := []*netns.Host{{}, {}, {}, {}}
	cluster := &Cluster{Servers: hosts[1:]}
	for name, c := range map[string]struct {
		selects filter
		want    string
	}{
		"inbound":       {inbound, "0>1 2>1 3>1"},
		"both ways":     {bothWays, "0>1 1>0 1>2 1>3 2>1 3>1"},
		"from clients":  {fromClients, "0>1"},
		"from peers":    {fromPeers, "2>1 3>1"},
		"to peers":      {toPeers, "1>2 1>3"},
		"with peers":    {withPeers, "1>2 1>3 2>1 3>1"},
		"from the next": {fromNext, "2>1"},
		"with the next": {withNext, "1>2 2>1"},
	} {
		var links []string
		for i, from := range hosts {
			for k, to := range hosts {
				if i != k && c.selects(packet{netns.Packet{From: from, To: to}, cluster, hosts[1:2]}) {
					links = append(links, fmt.Sprintf("%d>%d", i, k))
				}
			}
		}
		if got := strings.Join(links, " "); got != c.want {
			t.Errorf("%s selects %q, want %q", name, got, c.want)
		}
	}
}

// With one of three servers up, a partition needs that server and a client to act.
func TestFaultNeedsTwoHostsThatAreUp(t *testing.T) {
	network := netns.NewLoopback(4)
	defer network.Close()
	servers := network.Hosts[1:]
	c := &Cluster{Network: network, Servers: servers, Down: func(h *netns.Host) bool {
		return h == servers[1] || h == servers[2]
	}}
	assert.Nil(t, Named("full-partition").Inject(c, servers))
	assert.Nil(t, Named("server-partition").Inject(c, servers[:1]))
	assert.Nil(t, Named("server-isolation").Inject(c, servers[1:2]))
	assert.NotNil(t, Named("server-isolation").Inject(c, servers[:1]))
}
