package resp

import "testing"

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
