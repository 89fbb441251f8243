package lockapi_test

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
)

// Applications build details in their tests. If a value were an error too, errors.As would compile
// with it, and never match.
func TestDetailsArePointersThatMatchTheirSentinels(t *testing.T) {
	for sentinel, detail := range map[error]error{
		lockapi.ErrOverloaded:  &lockapi.OverloadError{},
		lockapi.ErrUnavailable: &lockapi.OverloadError{},
		lockapi.ErrConflict:    &lockapi.ConflictError{},
		lockapi.ErrLimit:       &lockapi.LimitError{},
		lockapi.ErrDeadlock:    &lockapi.DeadlockError{},
		lockapi.ErrNotRun:      &lockapi.TickError{},
		lockapi.ErrInvalid:     &lockapi.TickError{Verdict: job.TickSkewed},
	} {
		assert.ErrorIs(t, detail, sentinel)
		assert.NotErrorIs(t, detail, lockapi.ErrNotAcquired)
		assert.NotEmpty(t, detail.Error())
		assert.NotImplements(t, (*error)(nil), reflect.ValueOf(detail).Elem().Interface())
	}
}
