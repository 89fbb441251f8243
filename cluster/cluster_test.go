package cluster

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// A session is opened at the leader, and a lock is acquired and released through a follower; then
// again after the leader has stopped.
func TestThreeNodes(t *testing.T) { bubble.Test(t, testThreeNodes) }

func testThreeNodes(t *testing.T) {
	w := newTestCluster(t, 3, nil)
	leader, follower := w.leaderAndFollower()
	p := w.open(leader, time.Minute)
	got := w.do(follower, p.acquire("n", 0))
	if got.Status != api.StatusOK || got.Token == 0 {
		t.Fatalf("acquire: %+v", got)
	}
	w.want(follower, p.acquire("n", 0), api.StatusBusy)
	w.kill(leader)
	w.want(follower, p.release(got.Grant), api.StatusOK)
	again := w.do(follower, p.acquire("n", 0))
	if again.Status != api.StatusOK || again.Token <= got.Token {
		t.Fatalf("acquire after the leader died: %+v", again)
	}
	w.restart(leader)
	w.ready(leader)
	w.want(leader, p.release(again.Grant), api.StatusOK)
}
