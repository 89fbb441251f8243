package fleet

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/test/kit/memnet"
)

// An outdatedHolder is a fleet whose first two voters were taken for dead. A worker on the first
// host holds a lock, which another client has held in the successor. They return, elect a leader,
// and reach that successor only a little later.
type outdatedHolder struct {
	*testFleet
	all     []*testReplica
	cluster string
	held    *lockapi.Grant
}

func newOutdatedHolder(t *testing.T) outdatedHolder {
	f := newTestFleet(t, nil)
	hosts := []memnet.Host{f.network.Host("10.0.0.1"), f.network.Host("10.0.0.2"), f.network.Host("10.0.0.3")}
	var configs []Config
	for _, f.host = range hosts {
		configs = append(configs, f.list())
	}
	all := f.open(configs...)
	f.awaitShape(all, 3, 0)
	cluster := all[0].status().ClusterID
	o := outdatedHolder{testFleet: f, all: all, cluster: cluster, held: f.acquire(f.loyalWorker(all[0], hosts[0]), "x")}
	isolate := func(host memnet.Host) {
		for _, other := range hosts {
			if other != host {
				f.network.Cut(host, other)
				f.network.Cut(other, host)
			}
		}
	}
	isolate(hosts[0])
	isolate(hosts[2])
	f.recover(all[2], admin.Recovery{Dead: configs[0].Listen + "," + configs[1].Listen})
	require.NoError(t, f.hold(all[2], "x").Release(f.context()))

	f.network.Heal()
	isolate(hosts[2])
	o.await("the old cluster's leader", func() bool { return all[0].status().Leader != "" })
	meeting := time.Now().Add(2 * time.Second)
	o.await("the meeting", func() bool { return time.Now().After(meeting) })
	f.network.Heal()
	return o
}

// loyalWorker returns a client that dials only r, and so never learns of a successor, as a
// replica's own client would. Its session outlasts the wait for that successor's leases.
func (f *testFleet) loyalWorker(r *testReplica, from memnet.Host) *lockapi.Client {
	credentials, err := r.config.keys().Node("worker")
	require.NoError(f.t, err)
	b, err := remote.Open([]string{r.config.Listen},
		remote.Options{Credentials: credentials, Dial: from.Dial, EndpointsOnly: true})
	require.NoError(f.t, err)
	c, err := lockapi.New(session.WithClock(b, bubble.Clock),
		lockapi.Options{TTL: 2 * lockapi.DefaultTTL, Logger: r.config.Logger})
	require.NoError(f.t, err)
	f.t.Cleanup(func() {
		_ = b.Close()
		_ = c.Close(context.Background())
	})
	return c
}

// await is kit.WaitFor, and requires the old grant to stay lost meanwhile.
func (o outdatedHolder) await(what string, done func() bool) {
	o.t.Helper()
	kit.WaitFor(o.t, what, func() bool {
		require.False(o.t, o.held.Valid(), "the grant is valid again")
		return done()
	})
}

// requireFreed requires the old cluster to continue, and to free the lock without its release.
func (o outdatedHolder) requireFreed() {
	o.t.Helper()
	survivor := o.all[2]
	o.await("the old cluster to continue", func() bool {
		return survivor.status().ClusterID == o.cluster && survivor.Health() == nil
	})
	next := o.hold(survivor, "x")
	require.False(o.t, o.held.Valid(), "the grant is valid again")
	require.Greater(o.t, next.Token, o.held.Token)
	o.token(o.all[0])
}

//fault:successor-is-ignored
//fault:returned-cluster-renews-at-once
//fault:outdated-sessions-stay
func TestOutlivedSuccessorEndsSessions(t *testing.T) {
	bubble.Test(t, func(t *testing.T) { newOutdatedHolder(t).requireFreed() })
}

func TestSessionsEndDespiteARestart(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, func(t *testing.T) {
		o := newOutdatedHolder(t)
		o.await("the wind-down", func() bool {
			err := o.all[0].Health()
			return err != nil && strings.Contains(err.Error(), "until all sessions have expired")
		})
		o.all[1].kill()
		o.all[1] = o.launch(o.all[1].config)
		o.requireFreed()
	})
}
