package remote

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
)

// become changes the cluster that the only node reports.
func (w *world) become(cluster string, awaits bool, after ...string) {
	w.mu.Lock()
	w.nodes[0].cluster, w.nodes[0].awaits, w.nodes[0].after = cluster, awaits, after
	w.mu.Unlock()
	w.nodes[0].stop()
	w.nodes[0].start()
}

// The cluster is lost, and a new one waits for the backup. The client only uses the new cluster
// once that is restored: its session has ended, and it can open another. It does not go back when
// one of the lost cluster's nodes returns.
func TestSuccessor(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	next.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	u := w.user(b, 1)
	events := u.attach()
	next.nodes[0].proxy.SetDown(false)
	w.nodes[0].proxy.SetDown(true)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if r, err := b.Do(ctx, openCommand(5)); err == nil {
		t.Errorf("the backup is not there yet: %+v", r)
	}
	if n := next.nodes[0].commands(); n != 0 {
		t.Errorf("%d commands were sent", n)
	}
	next.become("c2", false, "c1", "c0")
	for o := range events {
		if o.Kind == api.OutcomeEnded && o.Result.Status != api.StatusSessionGone {
			t.Errorf("got %+v; want StatusSessionGone", o)
		}
	}
	if r, err := b.Do(t.Context(), openCommand(6)); err != nil || r.Status != api.StatusOK {
		t.Errorf("got %+v, %v; want StatusOK", r, err)
	}
	before := w.nodes[0].commands()
	w.nodes[0].proxy.SetDown(false)
	next.nodes[0].proxy.SetDown(true)
	ctx, cancel = context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if r, err := b.Do(ctx, openCommand(7)); err == nil || w.nodes[0].commands() != before {
		t.Errorf("the lost cluster answers: %+v", r)
	}
	next.nodes[0].proxy.SetDown(false)
	if r, err := b.Do(t.Context(), openCommand(8)); err != nil || r.Status != api.StatusOK {
		t.Errorf("got %+v, %v; want StatusOK", r, err)
	}
}

// A node of the lost cluster is still running. A new client uses the successor, whichever responds
// first.
func TestSuccessorAlongsideLostCluster(t *testing.T) {
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", false, "c1")
	for n := range uint64(10) {
		b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, patient)
		require.NoError(t, err)
		if r, err := b.Do(t.Context(), openCommand(n)); err != nil || r.Status != api.StatusOK {
			t.Errorf("got %+v, %v; want StatusOK", r, err)
		}
		b.Close()
	}
	if n := w.nodes[0].commands(); n != 0 {
		t.Errorf("%d commands were sent to the lost cluster", n)
	}
}

// cluster returns the cluster of the node that b is connected to; "" if there is none.
func (b *Backend) cluster() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.link == nil {
		return ""
	}
	return b.link.hello.Load().GetClusterId()
}

// A node that awaits its backup can respond before a node of a working cluster. The client chooses
// the working cluster.
func TestClusterBeforeOneThatAwaits(t *testing.T) {
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	for range 20 {
		b, err := Open([]string{next.nodes[0].proxy.Address(), w.nodes[0].proxy.Address()}, patient)
		require.NoError(t, err)
		require.NoError(t, b.Reach(t.Context()))
		require.Equal(t, "c1", b.cluster())
		b.Close()
	}
}

// Only a node that awaits its backup responds, so the client uses it until a working cluster is
// reachable.
func TestLeavesClusterThatAwaits(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1)
	next := w.otherCluster(t)
	next.become("c2", true)
	w.nodes[0].proxy.SetDown(true)
	b, err := Open([]string{w.nodes[0].proxy.Address(), next.nodes[0].proxy.Address()}, Options{})
	require.NoError(t, err)
	defer b.Close()
	until(t, "the client uses the node that answers", func() bool { return b.cluster() == "c2" })
	events := w.user(b, 1).attach()
	w.nodes[0].proxy.SetDown(false)
	for range events { // the session has ended
	}
	if r, err := b.Do(t.Context(), openCommand(2)); err != nil || r.Status != api.StatusOK || b.cluster() != "c1" {
		t.Errorf("%+v, %v, in %s", r, err, b.cluster())
	}
}
