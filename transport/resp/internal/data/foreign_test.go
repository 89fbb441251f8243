package data_test

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

// A semaphore counts the members of an intersection, which must not omit a foreign holder.
func TestIntersectionRefusesForeignKeys(t *testing.T) {
	w := datatest.World{"k": {Held: true, Value: "lockd", Foreign: true}}
	w.Run(t, "zadd", "z", "1", "me")
	for _, line := range []string{"zinterstore z 2 z k", "zinterstore k 1 z"} {
		_, err := w.Begin().Run(strings.Fields(line)...)
		if err == nil || !strings.Contains(err.Error(), "a native lockd client") {
			t.Errorf("%s: got %v; want a refusal", line, err)
		}
	}
}
