package resp

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
)

// A client caches one field of a hash, and then reads another. The node learns only afterwards that
// the hash has changed in between.
//
//fault:later-read-hides-change
func TestLaterReadHidesNoChange(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		c := n.here()
		n.there().want("HSET h f 1 g 1", ":2")
		c.ask("HELLO 3")
		c.want("CLIENT TRACKING on", "+OK")
		c.want("HGET h f", `"1"`)
		n.server.hub.announcing.Lock()
		n.there().want("HSET h f 2", ":0")
		c.want("HGET h g", `"1"`)
		n.server.hub.announcing.Unlock()
		c.wantReplies(`>["invalidate" *["h"]]`)
	})
}

// A read shares its commit with a write of another key. The leader appends another node's write of
// the first key to the same entry.
//
//fault:reply-hides-its-entry
func TestCommitHidesNoChangeInItsEntry(t *testing.T) {
	f, b := newFeed(), newBackend(t)
	_, address := serveBackend(t, b, options{Follow: f.follow})
	c := dial(t, address)
	c.ask("HELLO 3")
	c.want("CLIENT TRACKING on NOLOOP", "+OK")
	require.NoError(t, c.SetDeadline(time.Now().Add(kit.WaitTimeout)))
	c.want(`EVAL "redis.call('get', KEYS[1]) return redis.call('incr', KEYS[2])" 2 read written`, ":1")
	next, err := b.Inspect(t.Context(), backend.Query{Name: "read"}) // one entry after the commit
	require.NoError(t, err)
	f.send(api.Change{Kind: api.ChangeGranted, Name: "written", Index: next.Index - 1},
		api.Change{Kind: api.ChangeGranted, Name: "read", Index: next.Index - 1})
	c.wantReplies(`>["invalidate" *["read"]]`)
}

// A reply waits for the client to read an earlier one. Its invalidation must not arrive first, or
// the client would cache the reply forever.
func TestInvalidationFollowsUnsentReply(t *testing.T) {
	withTwoNodes(t, func(n *twoNodes) {
		c := n.here()
		c.ask("HELLO 3")
		c.want("CLIENT TRACKING on", "+OK")
		for _, line := range []string{"GET earlier", "GET k"} {
			c.send(line + "\r\n")
			synctest.Wait()
		}
		n.there().want("SET k v", "+OK")
		synctest.Wait()
		c.wantReplies("null (3)", "null (3)", `>["invalidate" *["k"]]`)
	})
}
