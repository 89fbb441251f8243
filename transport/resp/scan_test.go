package resp

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// scan calls SCAN once. Keys must not contain quotes.
func (c *testClient) scan(from, options string) (next string, keys []string) {
	c.t.Helper()
	reply := c.ask("SCAN " + from + " " + options)
	require.True(c.t, strings.HasPrefix(reply, `*["`), reply)
	parts := strings.Split(reply, `"`)
	for i := 3; i < len(parts); i += 2 {
		keys = append(keys, parts[i])
	}
	n, err := strconv.ParseFloat(parts[1], 64) // as JavaScript does
	require.NoError(c.t, err)
	return strconv.FormatFloat(n, 'f', 0, 64), keys
}

// iterate returns the keys of a whole iteration. before chooses each call's connection.
func iterate(t *testing.T, options string, before func(call int) *testClient) (all []string) {
	t.Helper()
	at := "0"
	for call := range 1000 {
		next, keys := before(call).scan(at, options)
		all = append(all, keys...)
		if next == "0" {
			return all
		}
		at = next
	}
	t.Fatal("the iteration does not end")
	return nil
}

func numberedKeys(prefix string, first, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("%s%06d", prefix, first+i))
	}
	return keys
}

// wantCommand is like want for a command that is too long for one line.
func (c *testClient) wantCommand(args []string, want string) {
	c.t.Helper()
	var command reply
	var values []any
	for _, arg := range args {
		values = append(values, arg)
	}
	command.value(values)
	c.send(string(command.bytes))
	c.wantReplies(want)
}

func (c *testClient) setAll(keys []string) []string {
	c.t.Helper()
	for some := range slices.Chunk(keys, 100) {
		c.wantCommand(strings.Fields("MSET "+strings.Join(some, " v ")+" v"), "+OK")
	}
	return keys
}

func (c *testClient) deleteAll(keys []string) {
	c.t.Helper()
	c.wantCommand(append([]string{"DEL"}, keys...), fmt.Sprint(":", len(keys)))
}

func wantKeys(t *testing.T, got, want []string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Other keys come and go on both sides of the cursor, and faster than COUNT.
func TestScanDuringChanges(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	lasting := c.setAll(append(numberedKeys("a", 0, 20), numberedKeys("z", 0, 20)...))
	orders := c.setAll(numberedKeys("order", 0, 10))
	got := iterate(t, "COUNT 3", func(call int) *testClient {
		c.deleteAll(orders)
		orders = c.setAll(numberedKeys("order", 10*call, 10))
		c.setAll(lasting)
		return c
	})
	wantKeys(t, slices.DeleteFunc(got, func(key string) bool { return key[0] == 'o' }), lasting)
}

func TestScanAtSeveralNodes(t *testing.T) {
	b := newBackend(t)
	var pool []*testClient
	for range 3 {
		_, address := serveBackend(t, b, options{})
		pool = append(pool, dial(t, address), dial(t, address))
	}
	keys := pool[0].setAll(numberedKeys("k", 0, 100))

	balanced := iterate(t, "COUNT 2", func(call int) *testClient { return pool[call%len(pool)] })
	wantKeys(t, balanced, keys)

	failedOver := iterate(t, "COUNT 10", func(call int) *testClient { return pool[min(call, 2)] })
	wantKeys(t, failedOver, slices.Concat(keys[:20], keys))

	// This client always leaves the node that has its bookmark.
	at, _ := pool[0].scan("0", "COUNT 1")
	node := 2
	for range restartsMax*(missesMax+1) + missesMax {
		at, keys = pool[node].scan(at, "COUNT 1")
		if len(keys) > 0 {
			node = 2 - node
		}
	}
	pool[node].want("SCAN "+at, "-"+string(errRestarts))
}

func TestScanAfterALostReply(t *testing.T) {
	c := dial(t, startServer(t, options{}))
	keys := c.setAll(numberedKeys("k", 0, 6))
	at, _ := c.scan("0", "COUNT 2")
	for range 2 {
		_, got := c.scan(at, "COUNT 2")
		wantKeys(t, got, keys[2:4])
	}
}

// Whatever COUNT says, a page is bounded, and one DEL can delete it.
func TestScanPageLimits(t *testing.T) {
	long := strings.Repeat("k", 500)
	for name, test := range map[string]struct {
		keys    []string
		pattern string
	}{
		"many names":     {numberedKeys("k", 0, 2*listedMax+1), "*"},
		"long names":     {numberedKeys(long, 0, 400), "*"},
		"costly pattern": {numberedKeys("k", 0, 20), "*[" + long + "]*"},
	} {
		t.Run(name, func(t *testing.T) {
			s, address := serveBackend(t, newBackend(t), options{})
			c := dial(t, address)
			c.setAll(test.keys)
			var all, page []string
			for at := "0"; at != "0" || all == nil; {
				at, page = c.scan(at, "COUNT 1000000 MATCH "+test.pattern)
				require.NotEmpty(t, page, "the page is empty or unbounded")
				require.Less(t, 2*len(page), len(test.keys), "the page is empty or unbounded")
				c.deleteAll(page)
				all = append(all, page...)
			}
			wantKeys(t, all, test.keys)
			s.bookmarks.mu.Lock()
			defer s.bookmarks.mu.Unlock()
			require.Zero(t, len(s.bookmarks.all)+len(s.bookmarks.counts), "bookmarks outlast the iteration")
		})
	}
}

func TestAbandonedScansHarmNoOtherIdentity(t *testing.T) {
	var saved bookmarks
	saved.add(&bookmark{id: 1, identity: "slow"})
	for id := range bookmarkID(bookmarksMax) {
		saved.add(&bookmark{id: id + 2, identity: "careless"})
	}
	for id, want := range map[bookmarkID]bool{1: true, 2: false, 3: true} {
		if _, found := saved.find(id, ""); found != want {
			t.Errorf("bookmark %d: found is %t", id, found)
		}
	}
}
