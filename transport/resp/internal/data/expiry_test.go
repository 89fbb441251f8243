package data_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/resp/internal/data"
	"github.com/lockd-io/lockd/transport/resp/internal/data/datatest"
)

// A key that expires right now must not become persistent.
//
//fault:past-deadline-keeps-key
func TestExpiresNow(t *testing.T) {
	for _, words := range [][]string{{"set", "k", "v", "pxat", "5000"}, {"set", "k", "v", "exat", "5"},
		{"getex", "k", "pxat", "5000"}, {"getex", "k", "exat", "4"}, {"pexpireat", "k", "5000"},
		{"expireat", "k", "4"}, {"expire", "k", "0"}, {"pexpire", "k", "-9223372036854775808", "lt"}} {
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

// Within a transaction, a deadline reads as it was set, although the clock advances.
func TestDeadlineReadsAsSet(t *testing.T) {
	now := time.UnixMilli(5000)
	tx := datatest.World{}.Begin()
	tx.Clock = func() time.Time {
		now = now.Add(time.Millisecond)
		return now
	}
	for _, c := range []struct {
		line string
		want any
	}{
		{"set k v pxat 9000", data.Status("OK")},
		{"pexpireat k 9000 lt", int64(0)},
		{"rename k other", data.Status("OK")},
		{"pexpiretime other", int64(9000)},
	} {
		got, err := tx.Run(strings.Fields(c.line)...)
		require.NoError(t, err, c.line)
		require.Equal(t, c.want, got, c.line)
	}
}
