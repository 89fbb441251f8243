package wait_test

import (
	"testing"

	"github.com/lockd-io/lockd/internal/wait"
)

// A newly arrived identity waits for one value of each other identity, even one that was just
// served.
func TestTurns(t *testing.T) {
	var q wait.Turns[string]
	q.Add("a", "a0")
	order := q.Next(nil).Value
	for _, v := range []string{"a1", "a2", "b1", "b2", "left", "c1"} {
		turn := q.Add(v[:1], v)
		if v == "left" {
			q.Remove(turn)
		}
	}
	for turn := q.Next(nil); turn != nil; turn = q.Next(nil) {
		order += " " + turn.Value
	}
	if want := "a0 b1 c1 a1 b2 a2"; order != want {
		t.Errorf("%s, not %s", order, want)
	}
}

// Identities that are not eligible keep their positions and do not block the others.
func TestTurnsOfSome(t *testing.T) {
	var q wait.Turns[string]
	for _, value := range []string{"a1", "a2", "b1", "b2", "c1", "c2"} {
		q.Add(value[:1], value)
	}
	order := ""
	for _, barred := range []string{"a", "a", "", "", "", ""} {
		order += q.Next(func(identity string) bool { return identity != barred }).Value + " "
	}
	if want := "b1 c1 a1 b2 c2 a2 "; order != want {
		t.Errorf("%s, want %s", order, want)
	}
	if q.HasAny(nil) || q.Next(nil) != nil {
		t.Error("it is not empty")
	}
}
