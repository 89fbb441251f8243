package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// A cacheCase builds a trace of the quiet lock "x". Times are in tenths of a second.
type cacheCase struct{ history.Trace }

const tenth = int64(100 * time.Millisecond)

// hold adds an ordinary hold, which was requested just before from.
func (c *cacheCase) hold(client int, token uint64, from, to int64) *history.Attempt {
	c.Attempts = append(c.Attempts, history.Attempt{
		Hold: history.Hold{Client: client, Name: "x", Token: token, From: from * tenth, To: to * tenth},
		By:   string(rune('a' + client)), Requested: from*tenth - 1, Left: to*tenth + 1,
	})
	return &c.Attempts[len(c.Attempts)-1]
}

// local adds a local hold of client 1, whose grant was requested at time 1.
func (c *cacheCase) local(token uint64, from, to int64) *history.Attempt {
	t := c.hold(1, token, from, to)
	t.Local, t.Fetched = true, tenth
	return t
}

// failed adds an attempt without a grant.
func (c *cacheCase) failed(client int, from, to int64) *history.Attempt {
	t := c.hold(client, 0, from, to)
	t.From, t.To = 0, 0
	return t
}

// event adds an event that affects client 1.
func (c *cacheCase) event(kind history.EventKind, from, to int64) {
	c.Events = append(c.Events, history.Event{Kind: kind, Name: "x", By: "b", From: from * tenth, To: to * tenth})
}

type cacheCases map[string]struct {
	build func(c *cacheCase)
	want  string
}

// check runs each case after client 1 has held the lock with token 10, from time 2 to 3.
func (cases cacheCases) check(t *testing.T) {
	t.Helper()
	for name, test := range cases {
		c := cacheCase{history.Trace{Quiet: []string{"x"}}}
		c.hold(1, 10, 2, 3)
		test.build(&c)
		found := CrossProtocol(&c.Trace, 12*time.Second)
		if (test.want == "") != (len(found) == 0) || len(found) > 0 && !strings.Contains(found[0].What, test.want) {
			t.Errorf("%s: %v, want %q", name, found, test.want)
		}
	}
}

func TestTokensOfLocalHolds(t *testing.T) {
	expired := func(t *history.Attempt) { t.From, t.To = 0, 0 }
	cacheCases{
		"a block":            {func(c *cacheCase) { c.local(11, 4, 5); c.hold(2, 26, 6, 7) }, ""},
		"overlapping":        {func(c *cacheCase) { c.local(11, 4, 7); c.hold(2, 26, 6, 8) }, "two clients hold"},
		"repeated":           {func(c *cacheCase) { c.local(10, 4, 5) }, "does not increase"},
		"repeated, shared":   {func(c *cacheCase) { c.local(10, 4, 5).Shared = true }, "does not increase"},
		"below another name": {func(c *cacheCase) { c.hold(2, 26, 4, 5).Name = "y"; c.local(11, 6, 7) }, ""},
		"another name's":     {func(c *cacheCase) { c.hold(2, 11, 4, 5).Name = "y"; c.local(11, 6, 7) }, "used twice"},
		"another name's revision": {func(c *cacheCase) {
			other := c.hold(2, 11, 4, 5)
			other.Name, other.Revision = "y", true
			c.local(11, 6, 7)
		}, ""},
		"a reader below a reader": {func(c *cacheCase) {
			c.hold(2, 26, 4, 5).Shared = true
			c.local(11, 6, 7).Shared = true
		}, ""},
		"an ordinary reader below a reader": {func(c *cacheCase) {
			c.hold(2, 26, 4, 5).Shared = true
			c.hold(1, 11, 6, 7).Shared = true
		}, "not above an earlier"},
		"a reader below a writer": {func(c *cacheCase) { c.hold(2, 26, 4, 5); c.local(11, 6, 7).Shared = true },
			"does not increase"},
		"a writer below a reader": {func(c *cacheCase) { c.hold(2, 26, 4, 5).Shared = true; c.local(11, 6, 7) },
			"does not increase"},
		"a downgrade": {func(c *cacheCase) {
			reader := c.hold(1, 10, 4, 5)
			reader.Shared, reader.Requested = true, tenth
		}, ""},
		"lost before the acquire": {func(c *cacheCase) { c.hold(2, 26, 4, 5); expired(c.local(11, 6, 7)) },
			"a local acquire"},
		"lost during the acquire": {func(c *cacheCase) { c.hold(2, 26, 5, 6); expired(c.local(11, 4, 7)) }, ""},
		"forced": {func(c *cacheCase) {
			c.event(history.Forced, 4, 5)
			c.hold(2, 26, 6, 9)
			c.local(11, 7, 8)
		}, ""},
		"forced before the grant": {func(c *cacheCase) {
			c.event(history.Forced, 0, 1)
			c.hold(2, 26, 6, 9)
			c.local(11, 7, 8)
		}, "two clients hold"},
	}.check(t)
}

func TestUnansweredRecalls(t *testing.T) {
	owed := func(until, healthyFrom int64) func(*cacheCase) {
		return func(c *cacheCase) { c.event(history.Unanswered, 10, until); c.event(history.Healthy, healthyFrom, 100) }
	}
	cacheCases{
		"ignored":              {owed(55, 1), "gets no response"},
		"redelivered":          {owed(30, 1), ""},
		"partly during faults": {owed(55, 30), ""},
	}.check(t)
}

func TestRefusedTries(t *testing.T) {
	// tried has a try fail at time 5, between the first hold and one with this token.
	tried := func(token uint64, healthyFrom int64, more func(c *cacheCase)) func(*cacheCase) {
		return func(c *cacheCase) {
			c.failed(2, 5, 6).Refused = true
			c.local(token, 8, 9)
			c.event(history.Healthy, healthyFrom, 100)
			if more != nil {
				more(c)
			}
		}
	}
	cacheCases{
		"unused":          {tried(11, 1, nil), "only cached"},
		"another grant":   {tried(31, 1, nil), ""},
		"during a fault":  {tried(11, 6, nil), ""},
		"in use":          {tried(11, 1, func(c *cacheCase) { c.Attempts[0].Left = 6 * tenth }), ""},
		"reused":          {tried(11, 1, func(c *cacheCase) { c.Attempts[2].Requested = 5 * tenth }), ""},
		"shared":          {tried(11, 1, func(c *cacheCase) { c.Attempts[2].Shared = true }), ""},
		"no response":     {tried(11, 1, func(c *cacheCase) { c.Attempts[1].Refused = false }), ""},
		"behind a waiter": {tried(11, 1, func(c *cacheCase) { c.failed(3, 4, 7) }), ""},
		"paused":          {tried(11, 1, func(c *cacheCase) { c.event(history.Paused, 4, 7) }), ""},
		"after a kill":    {tried(11, 1, func(c *cacheCase) { c.event(history.Killed, 4, 7) }), ""},
		"forced":          {tried(11, 1, func(c *cacheCase) { c.event(history.Forced, 4, 5) }), ""},
	}.check(t)
}

func TestWaitersOfQuietLocks(t *testing.T) {
	passedOver := func(c *cacheCase) { c.event(history.Healthy, 1, 300); c.failed(1, 10, 200); c.hold(2, 26, 150, 151) }
	cacheCases{
		"passed over": {passedOver, "still waiting"},
		"passed over while partitioned": {
			func(c *cacheCase) { passedOver(c); c.event(history.Partitioned, 100, 170) }, "",
		},
		"passed over while paused": {func(c *cacheCase) { passedOver(c); c.event(history.Paused, 100, 170) }, ""},
		"rarely requested": {func(c *cacheCase) {
			c.event(history.Healthy, 1, 300)
			c.failed(2, 3, 4)
			c.failed(2, 290, 291)
		}, ""},
	}.check(t)
}
