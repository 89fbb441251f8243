package lease

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
)

//fault:old-renewal-revives
//fault:stale-renewal-revives
//fault:revoked-grant-revived
func TestRevival(t *testing.T) {
	const s, interrupted = time.Second, 9 * time.Second
	l := New(10*s, s)
	renew := func(sent time.Duration, lastEvent api.EventID) {
		r := api.Renewed(0, lastEvent)
		l.Credit(sent, &r)
		l.Renewed(sent, &r)
	}
	renew(8*s, 0)
	assert.False(t, l.Revives(interrupted, 12*s, 0), "the renewal is from before the interruption")

	renew(11*s, 2)
	renew(10*s, 1) // its response was slow
	assert.False(t, l.Revives(interrupted, 12*s, 1), "an event is missing")
	assert.True(t, l.Revives(interrupted, 12*s, 2))

	l.Credit(19*s, &api.Result{Status: api.StatusOK})
	assert.True(t, l.Revives(interrupted, 20*s-1, 2))
	assert.False(t, l.Revives(interrupted, 20*s, 2), "the renewal's own lease has ended")
}
