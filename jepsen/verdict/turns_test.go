package verdict

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestTurns(t *testing.T) {
	// had returns a turn that was granted immediately and ended with the client's belief.
	had := func(client int, token uint64, from, to int64) history.Turn {
		return history.Turn{
			Client: client, By: "p", Name: "x", Token: token, Asked: from - 1, From: from, To: to, Left: to + 1,
		}
	}
	asked := func(client int, from, to int64) history.Turn {
		return history.Turn{Client: client, By: "q", Name: "x", Asked: from, Left: to}
	}
	endless := func(turn history.Turn) history.Turn { turn.Endless = true; return turn }
	blunt := func(turn history.Turn) history.Turn { turn.Blunt = true; return turn }
	shared := func(turn history.Turn) history.Turn { turn.Shared = true; return turn }
	on := func(name string, turn history.Turn) history.Turn { turn.Name = name; return turn }
	act := func(kind history.ActKind, from, to int64) history.Act {
		return history.Act{What: "something happens", Kind: kind, Name: "x", From: from, To: to}
	}
	type turns = []history.Turn
	type acts = []history.Act
	for name, c := range map[string]struct {
		turns turns
		acts  acts
		want  string
	}{
		"sequential":                            {turns{had(2, 2, 20, 30), had(1, 1, 1, 10)}, nil, ""},
		"the next one at the moment of the end": {turns{had(1, 1, 1, 10), had(2, 2, 10, 30)}, nil, ""},
		"overlapping":                           {turns{had(1, 1, 1, 10), had(2, 2, 9, 30)}, nil, "two clients hold"},
		"overlapping, different locks":          {turns{had(1, 1, 1, 10), on("y", had(2, 2, 9, 30))}, nil, ""},
		"overlapping, both shared":              {turns{shared(had(1, 2, 1, 10)), shared(had(2, 1, 9, 30))}, nil, ""},
		"overlapping, one shared": {turns{shared(had(1, 1, 1, 10)), shared(had(2, 2, 2, 5)), had(3, 3, 9, 30)},
			nil, "two clients hold"},
		"overlapping, without tokens": {turns{had(1, 0, 1, 10), had(2, 0, 9, 30)}, nil, "two clients hold"},
		"one that outlives two": {turns{had(1, 1, 2, 40), had(2, 2, 5, 6), had(3, 3, 9, 30)}, nil,
			"two clients hold"},
		"one client overlaps itself": {turns{had(1, 1, 1, 10), had(1, 2, 9, 30)}, nil, "two clients hold"},
		"a token that falls":         {turns{had(1, 5, 2, 10), had(2, 4, 20, 30)}, nil, "does not increase"},
		"a token again":              {turns{had(1, 5, 2, 10), had(2, 5, 20, 30)}, nil, "does not increase"},
		"a token that falls over one without": {turns{had(1, 5, 2, 10), had(3, 0, 12, 13), had(2, 4, 20, 30)}, nil,
			"does not increase"},
		"a token that falls, of another name": {turns{had(1, 5, 2, 10), on("y", had(2, 4, 20, 30))}, nil, ""},
		"taken by force": {turns{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			acts{act(history.Forced, 7, 11)}, ""},
		"taken by force before": {turns{had(1, 1, 9, 20), had(2, 2, 12, 30)},
			acts{act(history.Forced, 2, 5)}, "two clients hold"},
		"by force, but too late": {turns{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			acts{act(history.Forced, 11, 13)}, "two clients hold"},
		"taken by force, and by who had lost it": {turns{blunt(had(1, 1, 2, 20)), had(2, 2, 9, 30), had(3, 3, 21, 25)},
			acts{act(history.Forced, 7, 8)}, ""},
		"taken by force, and not by who had it": {turns{had(1, 1, 2, 20), had(2, 2, 9, 30), had(3, 3, 21, 25)},
			acts{act(history.Forced, 7, 8)}, "two clients hold"},
		"not forced, with a blunt release": {turns{blunt(had(1, 1, 2, 8)), had(2, 2, 9, 30), had(3, 3, 21, 25)}, nil,
			"two clients hold"},
		"the name of another is taken": {turns{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			acts{{Name: "y", Kind: history.Forced, From: 7, To: 8}}, "two clients hold"},
		"a fault takes nothing": {turns{had(1, 1, 2, 20), had(2, 2, 9, 30)}, acts{act("", 7, 8)},
			"two clients hold"},
		"an intruder": {turns{had(1, 1, 2, 20)}, acts{act(history.Forbidden, 7, 8)},
			"without a right"},
		"without an end, in the backup": {turns{endless(had(1, 1, 2, 40)), had(2, 2, 30, 50)},
			acts{act(history.Restored, 10, 20)}, "two clients hold"},
		"without an end, after the backup": {turns{endless(had(1, 1, 12, 40)), had(2, 2, 30, 50)},
			acts{act(history.Restored, 10, 20)}, ""},
		"with an end, after the backup": {turns{had(1, 1, 12, 40), had(2, 2, 30, 50)},
			acts{act(history.Restored, 10, 20)}, "two clients hold"},
		"without an end, after the restore": {turns{endless(had(1, 1, 22, 40)), had(2, 2, 30, 50)},
			acts{act(history.Restored, 10, 20)}, "two clients hold"},
		"idle": {turns{had(1, 1, 2, 5), asked(2, 6, 250), asked(3, 250, 300)},
			acts{act(history.Calm, 1, 300)}, "no client gets"},
		"held by an excused client": {
			turns{asked(2, 21, 280), endless(had(1, 1, 15, 280)), asked(3, 200, 299)},
			acts{act(history.Restored, 10, 20), act(history.Calm, 20, 300)}, ""},
		"idle during a fault": {turns{had(1, 1, 2, 5), asked(2, 6, 250), asked(3, 250, 300)},
			acts{act(history.Calm, 1, 90), act(history.Calm, 210, 300)}, ""},
		"no demand":       {turns{had(1, 1, 2, 5), had(2, 2, 290, 295)}, acts{act(history.Calm, 1, 300)}, ""},
		"held throughout": {turns{had(1, 1, 2, 295), asked(2, 6, 299)}, acts{act(history.Calm, 1, 300)}, ""},
		"a waiter is passed over": {turns{asked(1, 6, 299), had(2, 1, 20, 90), had(3, 2, 120, 190), had(2, 3, 200, 290)},
			acts{act(history.Calm, 1, 300)}, "came"},
		"earlier waiters go first": {turns{asked(1, 60, 299), had(2, 1, 20, 90), had(3, 2, 100, 290)},
			acts{act(history.Calm, 1, 300)}, ""},
		"a waiter gets it eventually": {turns{
			{Client: 1, By: "p", Name: "x", Asked: 6, From: 95, To: 99, Left: 100}, had(2, 1, 20, 90), had(3, 2, 120, 190)},
			acts{act(history.Calm, 1, 200)}, ""},
	} {
		found := Turns(&history.Story{Turns: c.turns, Acts: c.acts}, 100*time.Nanosecond)
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) == 0 || !strings.Contains(found[0].What, c.want)) {
			t.Errorf("%s: %v, want %q", name, found, c.want)
		}
	}
}
