package session

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/caller"
)

func TestClassify(t *testing.T) {
	const retry, giveUp, end = verdictRetry, verdictGiveUp, verdictEndSession
	unavailable, unknown, forbidden := backend.ErrUnavailable, backend.ErrUnknown, backend.ErrForbidden
	overloaded := errors.Join(unavailable, backend.ErrOverloaded)
	// Each row has the verdicts for retryAlways, retryUnavailable and failFast.
	type verdicts = [3]retryVerdict
	always, never := verdicts{retry, retry, retry}, verdicts{giveUp, giveUp, giveUp}
	for name, c := range map[string]struct {
		attempt   failedAttempt
		want      verdicts
		hasEffect bool
	}{
		"not sent":            {failedAttempt{err: unavailable}, always, false},
		"no response":         {failedAttempt{err: unknown}, always, true},
		"overload":            {failedAttempt{err: overloaded}, verdicts{retry, retry, giveUp}, false},
		"overload, once sent": {failedAttempt{err: overloaded, sentBefore: true}, always, true},
		"rejected":            {failedAttempt{err: backend.ErrInvalid}, verdicts{retry, giveUp, giveUp}, false},
		"rejected, once sent": {failedAttempt{err: backend.ErrInvalid, sentBefore: true}, always, true},

		"canceled, not sent": {failedAttempt{err: unavailable, isCanceled: true}, never, false},
		"canceled in flight": {failedAttempt{err: backend.ErrClosed, isCanceled: true}, never, true},
		"its caller is gone": {failedAttempt{err: errors.Join(unknown, caller.ErrGone)}, never, true},

		"closed":       {failedAttempt{err: backend.ErrClosed}, verdicts{end, end, end}, false},
		"session gone": {failedAttempt{err: backend.ErrSessionGone}, verdicts{end, end, end}, false},
		"bad secret":   {failedAttempt{err: backend.ErrBadSecret}, verdicts{end, end, end}, false},
		"shut out":     {failedAttempt{op: api.OpRenew, err: forbidden, isShutOut: true}, verdicts{end, end, end}, false},

		"a denied release": {failedAttempt{op: api.OpRelease, err: forbidden}, verdicts{retry, giveUp, giveUp}, false},
		"a denied acquire": {
			failedAttempt{op: api.OpAcquire, err: forbidden, sentBefore: true}, never, true,
		},
		"a denied detach": {failedAttempt{op: api.OpDetach, err: forbidden}, never, false},
		"denied in flight": {
			failedAttempt{op: api.OpAcquire, err: errors.Join(unknown, forbidden)}, always, true,
		},

		"a new store rejects": {
			failedAttempt{op: api.OpOpen, err: forbidden, isNewStore: true}, never, false,
		},
		"a new store is down": {
			failedAttempt{op: api.OpOpen, err: unavailable, isNewStore: true}, always, false,
		},
		"a known store rejects": {failedAttempt{op: api.OpOpen, err: forbidden}, verdicts{retry, giveUp, giveUp}, false},
	} {
		var got verdicts
		for i, policy := range []retryPolicy{retryAlways, retryUnavailable, failFast} {
			c.attempt.policy = policy
			got[i] = classify(c.attempt)
		}
		assert.Equal(t, c.want, got, name)
		assert.Equal(t, c.hasEffect, c.attempt.mightHaveEffect(), name)
	}
}
