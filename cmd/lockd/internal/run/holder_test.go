package run

import (
	"context"
	"io"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A frozenService shows a manual hold of "b" with the key "k".
type frozenService struct{ backend.Backend }

func (frozenService) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	lock := api.LockView{Name: q.Name}
	if q.Name == "b" {
		note := admin.Note{KeyHash: api.HashHoldKey("k"), Operation: admin.NoteByHand, Who: "anna"}
		lock.Holders = []api.HolderView{{Owner: note.String()}}
	}
	return backend.View{Locks: []api.LockView{lock}}, nil
}

func TestSavedKeyNeedsMine(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	require.NoError(t, new(cli.Requester).SaveKey("b", "k"))
	for line, want := range map[string]string{"b": "", "--mine b": "k", "--mine a b": "k", "--mine --hold-key j b": "j"} {
		f, b := parsed(t, line), newJobService(t).Backend
		_, err := f.acquireLocks(t.Context(), frozenService{b}, newClient(t, b), io.Discard)
		if err != nil || f.request.holdKey != want {
			t.Errorf("%s: key %q, want %q: %v", line, f.request.holdKey, want, err)
		}
	}
}
