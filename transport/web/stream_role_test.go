package web

import (
	"context"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A ledNode is node n1 of a cluster with the given leader.
type ledNode struct {
	backend.Backend
	leader string
}

func (n ledNode) Status(context.Context) (admin.Status, error) {
	return admin.Status{ClusterID: "c1", Node: "n1", Leader: n.leader}, nil
}

func TestStreamReportsItsNodesRole(t *testing.T) {
	for _, leader := range []string{"", "n1", "n2"} {
		s, address := serveStreams(t, ledNode{newBackend(t), leader})
		wantEqual(t, strings.Contains(s.upgradeResponse(), "\r\nLockd-Leader: true\r\n"), leader == "n1")
		c, _ := openStreamAs(t, address, 1, "")
		wantEqual(t, c.call(1, `"op":"renew"`, "ok")["follower"] == true, leader == "n2")
	}
}
