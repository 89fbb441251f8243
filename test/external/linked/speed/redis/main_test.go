package main

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/test/kit/bench"
)

// A short run: the servers start, every library works, and no lock has two holders.
func TestCompare(t *testing.T) {
	var out strings.Builder
	args := strings.Fields("-lockd ../../../../../bin/lockd -rounds 1 -time 200ms -idle 100")
	if err := bench.Run(t.Context(), compare, args, &out); err != nil {
		t.Fatal(err)
	}
	for _, row := range []string{"1024", "idle connections", "redsync", "redislock"} {
		if !strings.Contains(out.String(), row) {
			t.Errorf("no row %q", row)
		}
	}
	t.Log("\n", &out)
}
