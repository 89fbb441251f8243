package feed

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestResetAndCloseWakeFollowers(t *testing.T) {
	for want, end := range map[error]func(*Feed){
		backend.ErrTooLate: func(f *Feed) { f.Reset(9) }, backend.ErrClosed: (*Feed).Close,
	} {
		synctest.Test(t, func(t *testing.T) {
			var f Feed
			time.AfterFunc(time.Second, func() { end(&f) })
			_, err := follow(t, &f, 0).Next(t.Context(), nil)
			require.ErrorIs(t, err, want)
		})
	}
}

func TestResetForgetsTheOldState(t *testing.T) {
	var f Feed
	require.True(t, f.Oldest() == 1, "an index of 0 would mean from now on")
	f.Add(1, []api.Change{{Index: 1, Name: "a", Owner: "b", Label: "c"}})
	require.True(t, f.text == 3, "a string is not counted")
	f.Reset(9)
	require.True(t, f.text == 0 && f.Oldest() == 9, "the old changes still count")
	_, err := f.Follow(1)
	late, ok := errors.AsType[*backend.TooLateError](err)
	require.True(t, ok && late.Oldest == 9, "the error does not say where to resume")
	f.Add(10, nil)
	require.True(t, follow(t, &f, 0).after == 10, "an entry without changes is ignored")
}
