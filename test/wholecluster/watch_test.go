package wholecluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// watchHeartbeat is the longest silence of a watch.
const watchHeartbeat = 10 * time.Second

// A watcher records the grants under a prefix. It has a client of its own.
type watcher struct {
	*client
	prefix string
	stop   func() // returns once the watch has ended

	mu     sync.Mutex // guards the fields below
	tokens []lockapi.Token
	index  uint64
}

// watch returns once the watch has started.
func (w *world) watch(c *client, prefix string, after uint64) *watcher {
	r := &watcher{client: c, prefix: prefix}
	ctx, cancel := context.WithCancel(w.t.Context())
	started, ended := make(chan struct{}), make(chan struct{})
	start := sync.OnceFunc(func() { close(started) })
	r.stop = func() { cancel(); <-ended }
	w.t.Cleanup(r.stop)
	go func() {
		defer close(ended)
		defer start()
		for events, err := range c.Watch(ctx, prefix, after) {
			if ctx.Err() != nil || !assert.NoError(w.t, err, "the watch of %s", c.id) {
				return
			}
			r.add(events)
			start()
		}
	}()
	<-started
	return r
}

func (r *watcher) add(events lockapi.Events) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.index = events.Index
	for _, e := range events.All {
		if e.Kind == lockapi.EventGranted {
			r.tokens = append(r.tokens, e.Token)
		}
	}
}

func (r *watcher) seen() []lockapi.Token {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.tokens)
}

func (r *watcher) position() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.index
}

// cycle acquires and releases a lock, and returns its token.
func (w *world) cycle(c *client, name string) lockapi.Token {
	grant, err := c.Mutex(name).Acquire(w.context())
	if !assert.NoError(w.t, err) {
		return 0
	}
	assert.NoError(w.t, grant.Release(w.context()))
	return grant.Token
}

// Watches of a busy and of a nearly quiet prefix get each grant once, while their nodes fail.
//
//fault:watch-wakes-too-late
func TestWatchesMissNoGrantThroughFailovers(t *testing.T) {
	bubble.Run(t, "three nodes", func(t *testing.T) {
		w := newIdleWorld(t, plan{shape: shape{nodes: 3, voters: 3}, delay: time.Millisecond})
		var watchers []*watcher
		for i, prefix := range []string{"load/", "load/", "load/rare", "load/rare", "load/rare"} {
			watchers = append(watchers, w.watch(w.connect(1+i, i%2 == 1), prefix, 0))
		}
		granted := make(map[string][]lockapi.Token)
		writer, stopped := w.connect(50, false), make(chan struct{})
		loading, stopLoad := context.WithCancel(t.Context())
		defer func() { stopLoad(); <-stopped }()
		go func() {
			defer close(stopped)
			for i := 0; loading.Err() == nil; i++ {
				name := fmt.Sprint("load/", i%7)
				if i%20 == 0 {
					name = "load/rare"
				}
				token := w.cycle(writer, name)
				granted[name], granted["load/"] = append(granted[name], token), append(granted["load/"], token)
				time.Sleep(100 * time.Millisecond)
			}
		}()
		failHost := func(n *node) {
			w.network.PowerOff(n.host)
			w.crash(n)
		}
		for _, fault := range []func(*node){w.crash, w.stop, failHost} {
			fault(w.leader())
			time.Sleep(2 * watchHeartbeat) // the silence after which a watch leaves its node
			w.repair()
			w.await("the cluster has not settled", w.nodesUnsettled)
			time.Sleep(watchHeartbeat) // the restarted node has no events from before its snapshot
		}
		stopLoad()
		<-stopped
		time.Sleep(time.Second)
		require.Greater(t, len(granted["load/rare"]), 10)
		for _, r := range watchers {
			assert.Equal(t, granted[r.prefix], r.seen(), r.id)
		}
	})
}

// A watch resumes on a node that has restarted from a snapshot long after the watch's last event.
//
//fault:watch-index-stands-still
func TestWatchResumesAfterALongSilence(t *testing.T) {
	bubble.Run(t, "three nodes", func(t *testing.T) {
		w := newIdleWorld(t, plan{shape: shape{nodes: 3, voters: 3}, delay: time.Millisecond})
		writer := w.connect(50, false)
		first := w.watch(w.connect(1, false), "quiet", 0)
		began := first.position()
		before := w.cycle(writer, "quiet")
		grant, err := writer.Mutex("other").Acquire(w.context())
		require.NoError(t, err)
		leader := w.leader()                 // it serves the first watch
		for range 2 * snapshotBytes / 4096 { // enough for a snapshot
			require.NoError(t, grant.Store(w.context(), string(make([]byte, 4096))))
		}
		time.Sleep(6 * watchHeartbeat)
		for _, n := range w.others(leader) {
			w.stop(n)
			w.repair()
			w.await("the cluster has not settled", w.nodesUnsettled)
		}
		time.Sleep(watchHeartbeat)
		first.stop()
		missed := w.cycle(writer, "quiet")
		w.crash(leader)
		second := w.watch(w.connect(2, false), "quiet", first.position())
		later := w.cycle(writer, "quiet")
		time.Sleep(time.Second)
		assert.Equal(t, []lockapi.Token{before}, first.seen())
		assert.Equal(t, []lockapi.Token{missed, later}, second.seen())
		for _, err := range second.Watch(w.context(), "quiet", began) {
			assert.ErrorIs(t, err, lockapi.ErrCompacted, "the silence was too short")
			break
		}
	})
}
