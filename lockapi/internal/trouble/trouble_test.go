package trouble

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"strings"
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

func TestNewerFailuresReplaceOlderOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		for _, text := range []string{"a", "b", "c", "b", "a"} {
			time.Sleep(time.Millisecond)
			l.Note(Work{Kind: text}, errors.New(text))
			require.EqualError(t, l.Diagnose(), text)
		}
		time.Sleep(staleAfter)
		l.Note(Work{}, errors.New("full"))
		l.Note(Work{}, os.ErrDeadlineExceeded)
		require.EqualError(t, l.Diagnose(), "full")
		time.Sleep(staleAfter / 2)
		l.Note(Work{}, os.ErrDeadlineExceeded)
		require.ErrorContains(t, l.Diagnose(), "timeout", "the store has gone silent")
	})
}

func TestOnlyRepeatedFailuresAreLogged(t *testing.T) {
	for failures, want := range map[int]int{1: 0, 5: 1} {
		synctest.Test(t, func(t *testing.T) {
			var l Log
			var out strings.Builder
			stop := l.ReportOutages(slog.New(slog.NewTextHandler(&out, nil)))
			go l.LogOutages(t.Context(), "etcd")
			for range failures {
				l.Note(Work{}, errors.New("full"))
				time.Sleep(time.Second)
			}
			time.Sleep(2 * staleAfter)
			stop()
			synctest.Wait()
			require.Equal(t, want, strings.Count(out.String(), "full"))
		})
	}
}
