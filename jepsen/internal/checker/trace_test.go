package checker

import (
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

func TestCrossProtocol(t *testing.T) {
	// had returns an attempt that was granted immediately and released at to.
	had := func(client int, token uint64, from, to int64) history.Attempt {
		return history.Attempt{
			Hold: history.Hold{Client: client, Name: "x", Token: token, From: from, To: to},
			By:   "p", Requested: from - 1, Left: to + 1,
		}
	}
	asked := func(client int, from, to int64) history.Attempt {
		return history.Attempt{Hold: history.Hold{Client: client, Name: "x"}, By: "q", Requested: from, Left: to}
	}
	upgraded := had(2, 2, 191, 290)
	upgraded.Converted = true
	patient := had(1, 0, 95, 99)
	patient.Requested = 6
	noExpiry := func(attempt history.Attempt) history.Attempt { attempt.NoExpiry = true; return attempt }
	unconditional := func(attempt history.Attempt) history.Attempt { attempt.Unconditional = true; return attempt }
	shared := func(attempt history.Attempt) history.Attempt { attempt.Shared = true; return attempt }
	on := func(name string, attempt history.Attempt) history.Attempt { attempt.Name = name; return attempt }
	with := func(name string, attempt history.Attempt) history.Attempt { attempt.With = name; return attempt }
	event := func(kind history.EventKind, from, to int64) history.Event {
		return history.Event{What: "something happens", Kind: kind, Name: "x", From: from, To: to}
	}
	type attempts = []history.Attempt
	type events = []history.Event
	for name, c := range map[string]struct {
		attempts attempts
		events   events
		want     string
	}{
		"sequential":                            {attempts{had(2, 2, 20, 30), had(1, 1, 1, 10)}, nil, ""},
		"the next one at the moment of the end": {attempts{had(1, 1, 1, 10), had(2, 2, 10, 30)}, nil, ""},
		"overlapping":                           {attempts{had(1, 1, 1, 10), had(2, 2, 9, 30)}, nil, "two clients hold"},
		"overlapping, different locks":          {attempts{had(1, 1, 1, 10), on("y", had(2, 2, 9, 30))}, nil, ""},
		"overlapping, both shared":              {attempts{shared(had(1, 1, 1, 10)), shared(had(2, 2, 9, 30))}, nil, ""},
		"overlapping, one shared": {attempts{shared(had(1, 1, 1, 10)), shared(had(2, 2, 2, 5)), had(3, 3, 9, 30)},
			nil, "two clients hold"},
		"overlapping, without tokens": {attempts{had(1, 0, 1, 10), had(2, 0, 9, 30)}, nil, "two clients hold"},
		"one that outlives two": {attempts{had(1, 1, 2, 40), had(2, 2, 5, 6), had(3, 3, 9, 30)}, nil,
			"two clients hold"},
		"one client overlaps itself": {attempts{had(1, 1, 1, 10), had(1, 2, 9, 30)}, nil, "two clients hold"},
		"a token that falls":         {attempts{had(1, 5, 2, 10), had(2, 4, 20, 30)}, nil, "does not increase"},
		"a token again":              {attempts{had(1, 5, 2, 10), had(2, 5, 20, 30)}, nil, "does not increase"},
		"a token that falls over one without": {attempts{had(1, 5, 2, 10), had(3, 0, 12, 13), had(2, 4, 20, 30)}, nil,
			"does not increase"},
		"a token that falls, of another name": {attempts{had(1, 5, 2, 10), on("y", had(2, 4, 20, 30))}, nil,
			"not above an earlier"},
		"taken by force": {attempts{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			events{event(history.Forced, 7, 11)}, ""},
		"taken by force before": {attempts{had(1, 1, 9, 20), had(2, 2, 12, 30)},
			events{event(history.Forced, 2, 5)}, "two clients hold"},
		"by force, but too late": {attempts{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			events{event(history.Forced, 11, 13)}, "two clients hold"},
		"forced, then a stale release": {attempts{unconditional(had(1, 1, 2, 20)), had(2, 2, 9, 30),
			had(3, 3, 21, 25)},
			events{event(history.Forced, 7, 8)}, ""},
		"forced, with a conditional release": {attempts{had(1, 1, 2, 20), had(2, 2, 9, 30), had(3, 3, 21, 25)},
			events{event(history.Forced, 7, 8)}, "two clients hold"},
		"not forced, with an unconditional release": {attempts{unconditional(had(1, 1, 2, 8)), had(2, 2, 9, 30),
			had(3, 3, 21, 25)}, nil,
			"two clients hold"},
		"the name of another is taken": {attempts{had(1, 1, 2, 20), had(2, 2, 9, 30)},
			events{{Name: "y", Kind: history.Forced, From: 7, To: 8}}, "two clients hold"},
		"the other name of its grant is taken": {attempts{with("y", had(1, 1, 2, 20)), had(2, 2, 9, 30)},
			events{{Name: "y", Kind: history.Forced, From: 7, To: 8}}, ""},
		"a fault takes nothing": {attempts{had(1, 1, 2, 20), had(2, 2, 9, 30)}, events{event("", 7, 8)},
			"two clients hold"},
		"an intruder": {attempts{had(1, 1, 2, 20)}, events{event(history.Forbidden, 7, 8)},
			"without a right"},
		"without an end, in the backup": {attempts{noExpiry(had(1, 1, 2, 40)), had(2, 2, 30, 50)},
			events{event(history.Restored, 10, 20)}, "two clients hold"},
		"without an end, after the backup": {attempts{noExpiry(had(1, 1, 12, 40)), had(2, 2, 30, 50)},
			events{event(history.Restored, 10, 20)}, ""},
		"with an end, after the backup": {attempts{had(1, 1, 12, 40), had(2, 2, 30, 50)},
			events{event(history.Restored, 10, 20)}, "two clients hold"},
		"without an end, after the restore": {attempts{noExpiry(had(1, 1, 22, 40)), had(2, 2, 30, 50)},
			events{event(history.Restored, 10, 20)}, "two clients hold"},
		"idle": {attempts{had(1, 1, 2, 5), asked(2, 6, 250), asked(3, 250, 300)},
			events{event(history.Healthy, 1, 300)}, "no client gets"},
		"held by an excused client": {
			attempts{asked(2, 21, 280), noExpiry(had(1, 1, 15, 280)), asked(3, 200, 299)},
			events{event(history.Restored, 10, 20), event(history.Healthy, 20, 300)}, ""},
		"idle during a fault": {attempts{had(1, 1, 2, 5), asked(2, 6, 250), asked(3, 250, 300)},
			events{event(history.Healthy, 1, 90), event(history.Healthy, 210, 300)}, ""},
		"no demand":       {attempts{had(1, 1, 2, 5), had(2, 2, 290, 295)}, events{event(history.Healthy, 1, 300)}, ""},
		"held throughout": {attempts{had(1, 1, 2, 295), asked(2, 6, 299)}, events{event(history.Healthy, 1, 300)}, ""},
		"a waiter is passed over": {attempts{asked(1, 6, 299), had(2, 1, 20, 90), had(3, 2, 120, 190), had(2, 3, 200, 290)},
			events{event(history.Healthy, 1, 300)}, "came"},
		"an upgrade goes ahead of a waiter": {attempts{asked(1, 6, 299), had(2, 1, 20, 190), upgraded},
			events{event(history.Healthy, 1, 300)}, ""},
		"earlier waiters go first": {attempts{asked(1, 60, 299), had(2, 1, 20, 90), had(3, 2, 100, 290)},
			events{event(history.Healthy, 1, 300)}, ""},
		"a waiter gets it eventually": {attempts{patient, had(2, 1, 20, 90), had(3, 2, 120, 190)},
			events{event(history.Healthy, 1, 200)}, ""},
	} {
		found := CrossProtocol(&history.Trace{Attempts: c.attempts, Events: c.events}, 100*time.Nanosecond)
		if c.want == "" && len(found) > 0 || c.want != "" && (len(found) == 0 || !strings.Contains(found[0].What, c.want)) {
			t.Errorf("%s: %v, want %q", name, found, c.want)
		}
	}
}
