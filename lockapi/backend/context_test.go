package backend

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A joined context ends, with an error, when the caller's context or the session does, whether or
// not the backend merges the two.
func TestJoinedContext(t *testing.T) {
	for _, merged := range []bool{false, true} {
		for _, which := range []string{"caller", "session", "release"} {
			t.Run(which, func(t *testing.T) {
				caller, endCaller := context.WithCancel(t.Context())
				over, endSession := context.WithCancel(t.Context())
				defer endCaller()
				defer endSession()
				within, release := Join(caller, over)
				defer release()
				first, second := Ends(within)
				if merged {
					first, second = within.Done(), nil
				}
				select {
				case <-first:
					t.Fatal("it has ended")
				case <-second:
					t.Fatal("it has ended")
				default:
				}
				require.NoError(t, within.Err())
				switch which {
				case "caller":
					endCaller()
				case "session":
					endSession()
				case "release":
					release()
					first, second = within.Done(), nil
				}
				select {
				case <-first:
				case <-second:
				case <-time.After(time.Minute):
					t.Fatal("it has not ended")
				}
				if within.Err() == nil || context.Cause(within) == nil {
					t.Error("it has ended, and has no error")
				}
			})
		}
	}
}
