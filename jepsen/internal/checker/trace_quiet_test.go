package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A quietCase builds a trace of the quiet lock "x". Times are in tenths of a second.
type quietCase struct{ history.Trace }

const tenth = int64(100 * time.Millisecond)

// hold adds a hold, which was requested just before from.
func (c *quietCase) hold(client int, token uint64, from, to int64) *history.Attempt {
	c.Attempts = append(c.Attempts, history.Attempt{
		Hold: history.Hold{Client: client, Name: "x", Token: token, From: from * tenth, To: to * tenth},
		By:   string(rune('a' + client)), Requested: from*tenth - 1, Left: to*tenth + 1,
	})
	return &c.Attempts[len(c.Attempts)-1]
}

// failed adds an attempt without a grant.
func (c *quietCase) failed(client int, from, to int64) *history.Attempt {
	t := c.hold(client, 0, from, to)
	t.From, t.To = 0, 0
	return t
}

// event adds an event that affects client 1.
func (c *quietCase) event(kind history.EventKind, from, to int64) {
	c.Events = append(c.Events, history.Event{Kind: kind, Name: "x", By: "b", From: from * tenth, To: to * tenth})
}

type quietCases map[string]struct {
	build func(c *quietCase)
	want  string
}

// check runs each case after client 1 has held the lock with token 10, from time 2 to 3.
func (cases quietCases) check(t *testing.T) {
	t.Helper()
	for name, test := range cases {
		c := quietCase{history.Trace{Quiet: []string{"x"}}}
		c.hold(1, 10, 2, 3)
		test.build(&c)
		found := CrossProtocol(&c.Trace, 12*time.Second)
		if (test.want == "") != (len(found) == 0) || len(found) > 0 && !strings.Contains(found[0].What, test.want) {
			t.Errorf("%s: %v, want %q", name, found, test.want)
		}
	}
}

func TestTokensOfQuietLocks(t *testing.T) {
	quietCases{
		"increasing":         {func(c *quietCase) { c.hold(1, 11, 4, 5); c.hold(2, 26, 6, 7) }, ""},
		"overlapping":        {func(c *quietCase) { c.hold(1, 11, 4, 7); c.hold(2, 26, 6, 8) }, "two clients hold"},
		"repeated":           {func(c *quietCase) { c.hold(1, 10, 4, 5) }, "does not increase"},
		"below another name": {func(c *quietCase) { c.hold(2, 26, 4, 5).Name = "y"; c.hold(1, 11, 6, 7) }, "not above"},
		"another name's":     {func(c *quietCase) { c.hold(2, 11, 4, 5).Name = "y"; c.hold(1, 11, 6, 7) }, "used twice"},
		"another name's revision": {func(c *quietCase) {
			other := c.hold(2, 11, 4, 7)
			other.Name, other.Revision = "y", true
			c.hold(1, 11, 4, 7)
		}, ""},
		"a reader below a reader": {func(c *quietCase) {
			c.hold(2, 26, 4, 5).Shared = true
			c.hold(1, 11, 6, 7).Shared = true
		}, "not above an earlier"},
		"a reader below a writer": {func(c *quietCase) { c.hold(2, 26, 4, 5); c.hold(1, 11, 6, 7).Shared = true },
			"does not increase"},
		"a writer below a reader": {func(c *quietCase) { c.hold(2, 26, 4, 5).Shared = true; c.hold(1, 11, 6, 7) },
			"does not increase"},
		"a downgrade": {func(c *quietCase) {
			reader := c.hold(1, 10, 4, 5)
			reader.Shared, reader.Requested = true, tenth
		}, ""},
		"lost before its first check": {func(c *quietCase) { c.hold(2, 26, 4, 5); c.failed(1, 6, 7).Token = 11 },
			"not above an earlier"},
		"forced before the grant": {func(c *quietCase) {
			c.event(history.Forced, 0, 1)
			c.hold(1, 11, 5, 8)
			c.hold(2, 26, 6, 9)
		}, "two clients hold"},
	}.check(t)
}

func TestWaitersOfQuietLocks(t *testing.T) {
	passedOver := func(c *quietCase) { c.event(history.Healthy, 1, 300); c.failed(1, 10, 200); c.hold(2, 26, 150, 151) }
	quietCases{
		"passed over": {passedOver, "still waiting"},
		"passed over while partitioned": {
			func(c *quietCase) { passedOver(c); c.event(history.Partitioned, 100, 170) }, "",
		},
		"passed over while paused": {func(c *quietCase) { passedOver(c); c.event(history.Paused, 100, 170) }, ""},
		"rarely requested": {func(c *quietCase) {
			c.event(history.Healthy, 1, 300)
			c.failed(2, 3, 4)
			c.failed(2, 290, 291)
		}, ""},
	}.check(t)
}
