package web

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// hold is the equivalent of lockd hold.
func (s *Server) hold(w http.ResponseWriter, r *http.Request, name string) error {
	h, err := parseHold(r, name)
	if err != nil {
		return err
	}
	limit, err := actionTimeout(r, h.Wait+changeTimeout)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	held, lock, err := s.service.Hold(ctx, access.From(ctx), h)
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeTimeout))
	switch {
	case err != nil:
		return operatorError(err)
	case !held && lock.Holds+lock.Waits == 0 && r.Header.Get("Idempotency-Key") != "":
		return newLockError(http.StatusConflict, api.StatusBusy, lock,
			"not held: this Idempotency-Key's hold has ended, and a new hold needs a new one")
	case !held:
		return newLockError(http.StatusConflict, api.StatusBusy, lock, "the lock is held, or an earlier request waits for it")
	}
	return respond(w, jsondoc.NewLock(lock))
}

func parseHold(r *http.Request, name string) (h admin.HoldRequest, err error) {
	var body jsondoc.HoldRequest
	if err := decode(r, &body); err != nil {
		return h, err
	}
	if body.Key == "" {
		return h, invalid("hold_key is required: a unique string, which is needed again to change or free the hold")
	}
	h = admin.HoldRequest{Name: name, By: personOf(r, body.Person), Why: body.Why, Life: api.KeepTTL}
	if body.MaxHoldMS != nil {
		life, err := milliseconds(*body.MaxHoldMS, time.Duration(api.KeyTTLMax), "max_hold_ms is out of range")
		if err != nil {
			return h, err
		}
		h.Life = api.Duration(life)
	}
	if h.Wait, err = milliseconds(body.WaitMS, actionTimeoutMax, "wait_ms is out of range"); err != nil {
		return h, err
	}
	nonce, err := idempotencyNonce(r, "hold")
	h.Request = nonce.Lo
	return h, err
}

// free is the equivalent of lockd free.
func (s *Server) free(w http.ResponseWriter, r *http.Request, name string) error {
	var body jsondoc.FreeRequest
	if err := decode(r, &body); err != nil {
		return err
	}
	f := admin.Free{Name: name, By: personOf(r, body.Person), Force: body.Force}
	freed, lock, err := s.service.Free(r.Context(), access.From(r.Context()), f)
	switch {
	case err != nil:
		return operatorError(err)
	case !freed && lock.Holds == 0:
		return newLockError(http.StatusNotFound, api.StatusNotHeld, lock, "the lock is not held, so nothing was changed")
	case !freed:
		return newLockError(http.StatusConflict, api.StatusBusy, lock,
			"the lock is not held manually with this key, so nothing was changed")
	}
	return respond(w, jsondoc.NewLock(lock))
}

// personOf names a client that gives no name by its address.
func personOf(r *http.Request, p jsondoc.Person) admin.Person {
	p.User = cmp.Or(p.User, access.From(r.Context()).IdentityOrAddress())
	return admin.Person(p)
}

// A lockError is an error response that includes the lock, so that the client sees who holds it.
type lockError struct {
	response *httpError
	lock     jsondoc.Lock
}

func newLockError(status int, code api.Status, lock api.LockView, text string) error {
	return &lockError{&httpError{status, code.String(), text}, jsondoc.NewLock(lock)}
}

func (e *lockError) Error() string { return e.response.text }
func (e *lockError) Unwrap() error { return e.response }
