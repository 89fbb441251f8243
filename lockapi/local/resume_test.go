//go:build linux || darwin

package local_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockd-io/lockd/internal/testing/assert"
	"github.com/lockd-io/lockd/internal/testing/require"
	"github.com/lockd-io/lockd/lockapi"
)

// A process learns immediately that another has resumed its session and may release its locks. Its
// next renewal would be hours away.
func TestResumedByAnother(t *testing.T) {
	dir, options := t.TempDir(), lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}
	var clients [2]*lockapi.Client
	for i := range clients {
		var err error
		clients[i], err = lockapi.New(open(t, dir), options)
		require.NoError(t, err)
		defer clients[i].Close(context.Background())
	}
	g, err := clients[0].Mutex("x").Acquire(t.Context())
	require.NoError(t, err)
	if r, err := clients[1].Resume(t.Context()); err != nil || len(r.Grants) != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	select {
	case <-g.Context().Done():
		assert.ErrorIs(t, context.Cause(g.Context()), lockapi.ErrLost)
	case <-time.After(time.Minute):
		t.Error("it still believes that it holds the lock")
	}
}
