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
		backend.ErrCompacted: func(f *Feed) { f.Reset(9) }, backend.ErrClosed: (*Feed).Close,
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
	require.EqualValues(t, 1, f.Oldest(), "an index of 0 would mean from now on")
	f.Add(1, []api.Change{{Index: 1, Name: "a", Owner: "b", Label: "c", Message: "d"}})
	require.Equal(t, 4, f.text, "a string is not counted")
	f.Reset(9)
	require.Zero(t, f.text, "the old changes still count")
	require.EqualValues(t, 9, f.Oldest(), "the old changes still count")
	_, err := f.Follow(1)
	late, ok := errors.AsType[*backend.CompactedError](err)
	require.True(t, ok, "the error does not say where to resume")
	require.EqualValues(t, 9, late.Oldest, "the error does not say where to resume")
	f.Add(10, nil)
	require.EqualValues(t, 10, follow(t, &f, 0).after, "an entry without changes is ignored")
}
