package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/lockd-io/lockd/jepsen/workload"
)

// update reads the counter for a client and returns a function that writes it back incremented.
func update(t *testing.T, j *journal, client int) (write func()) {
	t.Helper()
	seen, err := j.Read(workload.ReadRequest{Client: client * holdsMax})
	if err != nil {
		t.Fatal(err)
	}
	return func() {
		if err := j.Write(workload.WriteRequest{
			Client: client * holdsMax, Fenced: seen.Fenced + 1, Unfenced: seen.Unfenced + 1,
		}); err != nil {
			t.Fatal(err)
		}
	}
}

// Clients that take turns lose nothing.
func TestJournalWithoutLoss(t *testing.T) {
	j := &journal{began: time.Now()}
	for i := range 10 {
		update(t, j, 1+i%3)()
	}
	if tally, _ := j.Tally(); tally.TwinLost() != 0 || j.example() != nil {
		t.Errorf("%v: %q", tally, j.example())
	}
}

// With two losses, the example is the shorter one and includes the fault.
func TestJournalWithLoss(t *testing.T) {
	j := &journal{began: time.Now()}
	slow := update(t, j, 1)
	for range 3 {
		update(t, j, 2)()
	}
	slow()
	j.events = append(j.events, event{at: time.Since(j.began) - ttl, text: "long ago"})
	first := update(t, j, 3)
	j.fault("the server is killed")
	second := update(t, j, 4)
	first()
	second()
	var example []string
	for _, line := range j.example() {
		_, what, _ := strings.Cut(line, "ms  ")
		example = append(example, what)
	}
	want := []string{
		"client 3 acquires the lock and reads 1", "the server is killed", "client 4 acquires the lock and reads 1",
		"client 3 writes 2", "client 4 writes 2, overwriting client 3's update",
	}
	if tally, _ := j.Tally(); !slices.Equal(example, want) || tally.TwinLost() != 4 {
		t.Errorf("%v: %s", tally, strings.Join(example, "\n"))
	}
}
