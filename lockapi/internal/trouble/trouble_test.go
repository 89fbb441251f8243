package trouble

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyCurrentFailuresAreReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		grant, renew, full := Work{Kind: "grant", Awaited: "x"}, Work{Kind: "renew"}, errors.New("full")
		l.Note(grant, full)
		l.Note(renew, nil)
		require.EqualError(t, l.Diagnose(), "full", "other work has succeeded")
		require.NotErrorIs(t, l.Diagnose(), full)
		require.EqualError(t, l.Stalled("x"), "full")
		require.NoError(t, l.Stalled("y"))
		l.Note(grant, nil)
		require.NoError(t, l.Diagnose(), "the same work has succeeded")

		l.Note(grant, full)
		time.Sleep(time.Second)
		l.Note(grant, context.Canceled)
		l.Note(grant, context.DeadlineExceeded)
		l.Note(renew, context.DeadlineExceeded)
		require.EqualError(t, l.Diagnose(), "full", "a timeout says less")
		time.Sleep(staleAfter)
		require.NoError(t, l.Diagnose(), "the work was given up")

		l.Note(Work{Kind: "log in", Vital: true}, full)
		require.EqualError(t, l.Stalled("y"), "full")
	})
}
