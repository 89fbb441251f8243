package rpc

import (
	"context"
	"testing"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/service"
)

type stalledNode struct{ *machine }

func (stalledNode) Status(context.Context) (admin.Status, error) {
	return admin.Status{ClusterID: "c1", Node: "n1", Leader: "n1", Condition: admin.Condition{Stalled: true}}, nil
}

// A node whose disk stalls sends its clients to another one, before their locks expire.
func TestStalledNodeSendsItsClientsAway(t *testing.T) {
	_, conn := serve(t, stalledNode{newMachine()}, service.Options{})
	if !dial(t, conn).hello.GetDraining() {
		t.Error("clients stay")
	}
}
