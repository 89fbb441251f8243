package operate

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// A slowHolder grants a hold after ten minutes. A change of that hold ends with err.
type slowHolder struct {
	manualHolder
	requests []string // the life and the wait of each
	err      error
}

func (s *slowHolder) Hold(_ context.Context, h admin.HoldRequest) (bool, jsondoc.Lock, error) {
	s.requests = append(s.requests, fmt.Sprint(time.Duration(h.Life), h.Wait))
	if len(s.requests) == 1 {
		time.Sleep(10 * time.Minute)
	} else if s.err != nil {
		return false, jsondoc.Lock{}, s.err
	}
	return true, jsondoc.Lock{Name: "x", Holders: []jsondoc.Holder{{}}}, nil
}

// The time in the queue does not move --until. What fails after the grant only causes a warning.
func TestHoldUntilAfterWaiting(t *testing.T) {
	t.Setenv("XDG_STATE_HOME", os.DevNull)
	for failure, want := range map[error]string{nil: "x is held", io.EOF: "might outlast --until"} {
		synctest.Test(t, func(t *testing.T) {
			h := holdCommand{until: time.Now().Add(time.Hour).Format(time.RFC3339)}
			h.HoldRequest = admin.HoldRequest{Wait: 2 * time.Hour}
			require.NoError(t, h.setExpiry(false))
			s, out := &slowHolder{err: failure}, new(strings.Builder)
			err := h.hold(t.Context(), s, out, out)
			wantPrinted(t, out, err, want, "pass --hold-key "+h.By.Key)
			if !slices.Equal(s.requests, []string{"1h0m0s 1h0m0s", "50m0s 0s"}) {
				t.Errorf("requests: %q", s.requests)
			}
		})
	}
}
