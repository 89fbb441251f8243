package service

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// attempt sends one attempt of one of anna's requests for x, and checks its outcome.
// wait must be below a session's TTL, because the agent does not renew in virtual time.
func (p *people) attempt(request uint64, wait time.Duration, want bool) {
	p.Helper()
	held, _, err := p.Hold(p.Context(), p.as("anna"), admin.HoldRequest{
		Name: "x", By: admin.Person{User: "anna", Key: "k"}, Wait: wait, Request: request,
	})
	if held != want || err != nil {
		p.Errorf("request %d: held is %v, %v", request, held, err)
	}
}

func TestHolderDoesNotWaitForItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.hold("ben", "", 0, 0)
		var attempts sync.WaitGroup
		for _, request := range []uint64{1, 1, 2, 0} {
			attempts.Go(func() { p.attempt(request, time.Second, true) })
		}
		synctest.Wait()
		p.free("ben", false)
		synctest.Wait()
		p.want(p.free("ben", true), "true anna")
		attempts.Wait()
		p.want(p.free("ben", true), "false no holder")
	})
}

// The caller of the retry deletes its key, so the first attempt must never get the lock.
func TestRefusedRetryEndsTheFirstAttempt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.hold("ben", "", 0, 0)
		var first sync.WaitGroup
		first.Go(func() { p.attempt(1, 5*time.Second, false) })
		p.attempt(1, time.Second, false)
		p.free("ben", false)
		first.Wait()
	})
}

func TestRefusalSparesTheHoldersOtherRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.hold("ben", "", 0, 0)
		var other sync.WaitGroup
		other.Go(func() { p.attempt(1, 5*time.Second, true) })
		p.attempt(2, time.Second, false)
		p.free("ben", false)
		other.Wait()
	})
}

//fault:manual-hold-repeats
func TestDelayedHoldDoesNotTakeAFreedLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.attempt(1, 0, true)
		p.attempt(2, 0, true) // an update
		p.free("ben", true)
		p.attempt(1, 0, false)
		p.attempt(2, 0, false)
		p.attempt(3, 0, true)
	})
}

// Another attempt can get the lock before the withdrawal, so the caller must keep its key.
func TestCanceledHoldHasAnUnknownOutcome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newPeople(t, nil)
		p.hold("ben", "", 0, 0)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, _, err := p.Hold(ctx, p.as("anna"),
			admin.HoldRequest{Name: "x", By: admin.Person{User: "anna"}, Wait: 5 * time.Second})
		if !errors.Is(err, backend.ErrUnknown) {
			t.Errorf("got %v; want ErrUnknown", err)
		}
		p.free("ben", false)
		p.want(p.free("ben", true), "false no holder")
	})
}
