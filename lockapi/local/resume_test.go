//go:build linux || darwin

package local_test

import (
	"context"
	"errors"
	"path/filepath"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// A process learns immediately that another has resumed its session and may release its locks. Its
// next renewal would be hours away.
func TestResumedByAnother(t *testing.T) {
	dir, options := t.TempDir(), lockapi.Options{SessionFile: filepath.Join(t.TempDir(), "session")}
	var clients [2]*lockapi.Client
	for i := range clients {
		var err error
		if clients[i], err = lockapi.New(open(t, dir), options); err != nil {
			t.Fatal(err)
		}
		defer clients[i].Close(context.Background())
	}
	g, err := clients[0].Mutex("x").Acquire(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if r, err := clients[1].Resume(t.Context()); err != nil || len(r.Grants) != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	select {
	case <-g.Context().Done():
		if err := context.Cause(g.Context()); !errors.Is(err, lockapi.ErrLost) {
			t.Errorf("%v", err)
		}
	case <-time.After(20 * time.Second):
		t.Error("it still believes that it holds the lock")
	}
}
