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
		r := api.Result{Status: status, Body: api.TickResult{Verdict: 200}.Encode() + "a new field"}
		assert.ErrorIs(t, backend.ErrorOf(r), want, status)
	}
}
