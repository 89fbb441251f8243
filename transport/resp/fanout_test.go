package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/mem"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/contain"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// One identity's subscriptions add a bounded number of steps to another client's acquire, even if
// the identity has no right to read the key and so never gets a message.
func TestSubscriptionsOfOneIdentity(t *testing.T) {
	const identity = "{name: %s, auth-tokens: [%s], rules: [{prefix: own, rights: [read]}]}"
	policy := fmt.Sprintf("identities: ["+identity+", "+identity+"]\n",
		"greedy", access.HashAuthToken("greedy"), "other", access.HashAuthToken("other"))
	for _, c := range []struct {
		command  string // with up to eight * in place of %s
		limit    int
		messages int // for each subscription: the key is set, and gets a TTL
	}{
		{"PSUBSCRIBE __key%s", broadSubscriptionsMax, 4},
		{"PSUBSCRIBE __keyspace%s:victim", similarSubscriptionsMax, 2},
		{"PSUBSCRIBE __keyevent%s:set", similarSubscriptionsMax, 1},
		{"SUBSCRIBE __keyevent@0__:set", similarSubscriptionsMax, 1},
	} {
		t.Run(c.command, func(t *testing.T) {
			o := service.Options{Authorizer: accesstest.Open(t, policy)}
			s, address := serveWith(t, mem.New(), o, options{})
			connect := func(identity string) *testClient {
				client := dial(t, address)
				client.ask("AUTH " + identity)
				return client
			}
			first := connect("greedy")
			command := strings.Replace(c.command, "%s", "*", 1)
			first.ask(command)
			variants, reply := 1+7*strings.Count(c.command, "%s"), ""
			for range c.limit/variants + 10 {
				client := connect("greedy")
				for i := range variants {
					stars := strings.Repeat("*", i+1)
					reply = client.ask(strings.Replace(c.command, "%s", stars, 1))
				}
			}
			acquire := api.Change{Kind: api.ChangeGranted, Name: "victim", Until: 5}
			s.hub.deliver(t.Context(), []api.Change{acquire})
			if got, want := stepsOf(s.hub), c.limit*c.messages; got != want {
				t.Errorf("an acquire takes %d steps, not %d", got, want)
			}
			want := fmt.Sprint("greedy has reached its quota, ", c.limit)
			if !strings.Contains(reply, want) {
				t.Errorf("the last subscription: %s", reply)
			}
			if got := first.ask(command); got[0] == '-' {
				t.Errorf("a subscription that the connection already has: %s", got)
			}
			if got := connect("other").ask(command); got[0] == '-' {
				t.Errorf("another identity: %s", got)
			}
			first.ask(strings.Replace(command, "SUB", "UNSUB", 1))
			if got := connect("greedy").ask(command); got[0] == '-' {
				t.Errorf("after another connection has unsubscribed: %s", got)
			}
		})
	}
}

// One identity can have thousands of clients that wait for a lock on its channel, and hundreds
// that wait for each of many locks with a pattern.
func TestManyWaitersOfOneIdentity(t *testing.T) {
	h := newHub(nil, nil, contain.New(nil))
	subscribe := func(n int, name string, pattern bool) {
		for i := range n {
			if err := h.subscriptions.add(new(conn), "app", name, pattern); err != nil {
				t.Fatalf("subscriber %d of %s: %v", i, name, err)
			}
		}
	}
	subscribe(8000, "redisson_lock__channel:{a}", false)
	for key := range 10 {
		subscribe(900, fmt.Sprint("__keyspace*:", key), true)
	}
}

// Waking a blocking command is one step, however many keys it has: its own goroutine removes them.
func TestWakeLeavesOtherKeys(t *testing.T) {
	h := newHub(nil, newFeed().follow, contain.New(nil))
	defer h.follower.close()
	changed, forget := h.waiters.wait([]string{"a", "b", "c"}, nil)
	h.deliver(t.Context(), []api.Change{{Kind: api.ChangeGranted, Name: "a"}})
	<-changed
	if len(h.waiters.awaited["b"])+len(h.waiters.awaited["c"]) != 2 {
		t.Error("a change of one key has visited the command's other keys")
	}
	forget()
	if len(h.waiters.awaited) > 0 {
		t.Errorf("%d keys are still awaited", len(h.waiters.awaited))
	}
}
