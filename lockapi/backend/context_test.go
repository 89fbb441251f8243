package backend

import (
	"context"
	"testing"
	"time"
)

// TestJoinedContext: the context of a call ends with that of its caller and with the session,
// whether a backend merges them or not, and has an error then.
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
				if err := within.Err(); err != nil {
					t.Fatal(err)
				}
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
				case <-time.After(10 * time.Second):
					t.Fatal("it goes on")
				}
				if within.Err() == nil || context.Cause(within) == nil {
					t.Error("it has ended, and has no error")
				}
			})
		}
	}
}
