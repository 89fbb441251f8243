package checker

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/jepsen/history"
)

func TestLeftBehind(t *testing.T) {
	// Each grant has a session of its own, and its number is also its token.
	acquire := func(n, stage uint64) history.Op {
		wants := []history.LockSpec{{Name: "x", Mode: history.Exclusive}}
		return history.Op{Kind: history.Acquire, Session: n, Wants: wants, Stage: stage, Tokens: []uint64{n}}
	}
	detach := func(n, stage, follows uint64) history.Op {
		return history.Op{Kind: history.Detach, Session: n, Stage: stage, Follows: follows, Parks: true}
	}
	success := func(n uint64) history.Op {
		return history.Op{Kind: history.Release, Session: n, Frees: true, Status: history.Unknown}
	}
	kill := func(n uint64) history.Op { return history.Op{Kind: history.Kill, Session: n} }
	parked := func(name, key string, stage uint64) Leftover {
		owner := api.DetachedValue(strings.Repeat(key, 32), "", "")
		return Leftover{name, history.Holder{Owner: owner, Stage: stage}}
	}
	resumed := history.History{acquire(1, 0), detach(1, 1, 0), acquire(2, 1)}
	after := func(ops ...history.Op) history.History { return slices.Concat(resumed, ops) }
	unanswered := history.History{acquire(1, 0), {Kind: history.Detach, Session: 1, Stage: 1, Status: history.Unknown}}
	ticket, unseen := []Leftover{parked("x", "a", 1)}, []Leftover{parked("x", "a", 0)}
	held := []Leftover{{"x", history.Holder{Session: 77, Token: 2}}}

	for name, c := range map[string]struct {
		h      history.History
		left   []Leftover
		blames string // "" if nothing is left behind
		op     int    // the first that the finding names
		lost   int
	}{
		"free":              {h: after(success(2))},
		"success":           {after(success(2)), ticket, "Client 2's success at 40 ns", 4, 0},
		"a set":             {after(success(2)), append(ticket, parked("y", "a", 1)), "success", 4, 0},
		"killed success":    {h: after(success(2), kill(2)), left: ticket, lost: 1},
		"an earlier kill":   {after(success(2), kill(2), acquire(3, 1), success(3)), ticket, "Client 3's success", 7, 0},
		"a killed producer": {after(kill(1), success(2)), ticket, "success", 5, 0},
		"second stage":      {after(detach(2, 2, 1), acquire(3, 2), success(3)), ticket, "Client 3's success", 6, 0},
		"discard":           {after(history.Op{Kind: history.Finish, Session: 3, Stage: 1}), ticket, "discard", 4, 0},
		"revocation":        {after(history.Op{Kind: history.Loss, Session: 2, Frees: true}), ticket, "revocation", 4, 0},
		"no redelivery":     {resumed, ticket, "Its redelivery", 3, 0},
		"failed enqueue":    {resumed[:2], ticket, "Client 1's detach", 2, 0},
		"unanswered detach": {unanswered, unseen, "a ticket that no client has", 2, 0},
		"killed detach":     {h: append(unanswered, kill(1)), left: unseen, lost: 1},
		"one kill for two":  {append(unanswered, kill(1)), append(unseen, parked("x", "b", 0)), "no kill", 2, 1},
		"session":           {after(kill(2)), held, "the end of its session", 3, 0},
		"release":           {after(history.Op{Kind: history.Release, Session: 2}), held, "Client 2's release", 4, 0},
	} {
		t.Run(name, func(t *testing.T) {
			h := slices.Clone(c.h)
			for i := range h {
				o := &h[i]
				o.ID, o.Client, o.Grant, o.Call = i+1, int(o.Session), o.Session, int64(10*(i+1))
				if o.Status == "" {
					o.Status, o.Return = history.OK, o.Call+5
				}
			}
			found, lost := LeftBehind(h, c.left)
			require.Equal(t, c.lost, lost)
			if c.blames == "" {
				require.Empty(t, found)
				return
			}
			require.Len(t, found, 1)
			require.Contains(t, found[0].What, `Lock "x" was left behind.`)
			require.Contains(t, found[0].What, c.blames)
			require.Equal(t, c.op, found[0].Ops[0])
		})
	}
}
