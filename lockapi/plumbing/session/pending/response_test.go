package pending

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestResponsesReachEveryCaller(t *testing.T) {
	for failure, status := range map[error]api.Status{nil: api.StatusOK, backend.ErrClosed: 0} {
		var table Table[int]
		var out Responses
		delivered := 0
		for _, command := range []api.Command{release(1), release(2)} {
			c, _, _ := add(&table, command, func(k api.Key, r api.Result, err error) {
				delivered++
				if k != command.Key() || r.Status != status || !errors.Is(err, failure) {
					t.Errorf("%+v got status %v, %v; want %+v, %v, %v", k, r.Status, err, command.Key(), status, failure)
				}
			})
			require.Equal(t, api.OpRelease, c.Op, "the op is missing")
			table.Complete(c, &api.Result{Status: api.StatusOK}, nil, &out)
		}
		if failure != nil {
			out.Fail(failure)
		}
		out.Deliver()
		require.Equal(t, 2, delivered, "a caller has no response")
	}
}
