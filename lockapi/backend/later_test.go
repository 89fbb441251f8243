package backend_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

func TestUnknownVerdictGoesByItsStatus(t *testing.T) {
	for status, want := range map[api.Status]error{
		api.StatusNotDue:  backend.ErrNotDue,
		api.StatusBusy:    backend.ErrNotRun,
		api.StatusBadTick: backend.ErrInvalid,
	} {
		r := api.Result{Status: status}
		r.SetTick(api.TickResult{Verdict: 200})
		r.SetAdvice(r.Raw().Body + "a new field") // only this method takes any bytes
		assert.ErrorIs(t, backend.ErrorOf(r), want, status)
	}
}
