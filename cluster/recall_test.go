package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// One entry recalls hundreds of an embedded client's grants. Redelivering them with renewals would
// delay the writer by seconds.
func TestBurstOfRecallsIsNotDropped(t *testing.T) { bubble.Test(t, testBurstOfRecallsIsNotDropped) }

func testBurstOfRecallsIsNotDropped(t *testing.T) {
	w := newTestCluster(t, 1, nil)
	ctx, node := w.ctx(), w.leader()
	client, err := lockapi.New(node.Backend(), lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(ctx)
	lock := client.RWMutex("x")
	pending := make([]*lockapi.Pending, 1000)
	for i := range pending {
		pending[i] = lock.RAcquireAsync(ctx)
	}
	var wanted []<-chan struct{}
	for _, p := range pending {
		grant, err := p.Result()
		require.NoError(t, err)
		wanted = append(wanted, grant.Wanted())
	}
	kit.WaitFor(t, "all readers listen", func() bool { return node.Metrics().Commands[api.OpKeep] >= uint64(len(wanted)) })
	defer lock.AcquireAsync(ctx).Cancel()
	for _, c := range wanted {
		<-c
	}
	if n := node.Metrics().EventsDropped; n > 0 {
		t.Errorf("%d events dropped", n)
	}
}
