package data_test

import (
	"testing"
	"time"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// A key that expires right now must not become persistent.
func TestExpiresNow(t *testing.T) {
	for _, words := range [][]string{{"set", "k", "v", "pxat", "5000"}, {"set", "k", "v", "exat", "5"},
		{"getex", "k", "pxat", "5000"}, {"getex", "k", "exat", "4"}} {
		tx := data.Tx{
			Read:  func(string) (data.Key, error) { return data.Key{Held: true, Value: "old", Left: time.Minute}, nil },
			Clock: func() time.Time { return time.UnixMilli(5000) },
		}
		if reply, err := tx.Run(words...); err != nil {
			t.Fatalf("got %v, %v; want no error", reply, err)
		}
		if c := tx.Changes()[0]; c.Effect != data.Deletes {
			t.Errorf("%q: got %+v; want a deletion", words, c)
		}
	}
}
