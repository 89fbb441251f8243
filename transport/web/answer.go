package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/access"
	"github.com/lockd-io/lockd/transport/usage"
)

const (
	typeJSON = "application/json"
	typeText = "text/plain; charset=utf-8"
)

// Codes that do not follow from an HTTP status, nor from that of the machine.
const (
	codeOverloaded = "overloaded"
	codeNoSession  = "no_session"
)

// A refusal is an error with its answer. Each error under /v1 has a text for people and a code for programs.
type refusal struct {
	status     int // of HTTP
	code, text string
}

// Error implements error.
func (r *refusal) Error() string { return r.text }

// refuse returns an error whose code follows from the HTTP status.
func refuse(status int, text string) error { return &refusal{status, codeOf(status), text} }

// invalid is the error for a request that says something wrong.
func invalid(text string) error { return refuse(http.StatusBadRequest, text) }

// codeOf returns the default code for an HTTP status.
func codeOf(status int) string {
	switch status {
	case http.StatusBadRequest:
		return "invalid"
	case http.StatusForbidden:
		return "foreign_origin"
	case http.StatusNotFound:
		return "no_such_path"
	case http.StatusMethodNotAllowed:
		return "method"
	case http.StatusGone:
		return "too_late"
	case http.StatusRequestEntityTooLarge:
		return "too_large"
	case http.StatusUnsupportedMediaType:
		return "content_type"
	case http.StatusMisdirectedRequest:
		return "foreign_host"
	case http.StatusNotImplemented:
		return "unsupported"
	case http.StatusServiceUnavailable:
		return "unavailable"
	case http.StatusGatewayTimeout:
		return "unknown"
	}
	return "internal"
}

// errorBody is the body of every error under /v1.
type errorBody struct {
	Error string `json:"error"`
	Code  string `json:"code"`
}

// fail answers with an error.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	a := s.refusalOf(w.Header(), r, err)
	if a.status == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "" {
		w.Header().Set("Retry-After", "1")
	}
	writeJSON(w, a.status, errorBody{a.text, a.code})
}

// refusalOf returns the answer for an error, and sets its headers. Internal errors are logged and not shown to the
// client.
func (s *Server) refusalOf(h http.Header, r *http.Request, err error) *refusal {
	if is, ok := errors.AsType[*refusal](err); ok {
		return is
	}
	status := http.StatusInternalServerError
	denied, isDenied := errors.AsType[*access.Denied](err)
	overload, isOverload := errors.AsType[*backend.OverloadError](err)
	switch {
	case isDenied && denied.Unknown():
		h.Set("WWW-Authenticate", `Bearer realm="lockd"`)
		return &refusal{http.StatusUnauthorized, "unauthenticated", err.Error()}
	case isDenied:
		return &refusal{http.StatusForbidden, "forbidden", err.Error()}
	case isOverload:
		h.Set("Retry-After", retryAfter(overload.RetryAfter))
		if _, own := errors.AsType[*usage.Excess](err); own {
			return &refusal{http.StatusTooManyRequests, fsm.StatusLimit.String(), err.Error()}
		}
		return &refusal{http.StatusServiceUnavailable, codeOverloaded, err.Error()}
	case errors.Is(err, backend.ErrInvalid), errors.Is(err, backend.ErrLimit):
		status = http.StatusBadRequest
	case errors.Is(err, backend.ErrTooLate):
		status = http.StatusGone
	case errors.Is(err, backend.ErrUnsupported):
		status = http.StatusNotImplemented
	case errors.Is(err, context.DeadlineExceeded):
		status, err = http.StatusServiceUnavailable, errors.New("no answer in time, perhaps because there is no leader; with stale=true a read needs none")
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, backend.ErrUnknown), errors.Is(err, backend.ErrClosed),
		errors.Is(err, context.Canceled):
		status = http.StatusServiceUnavailable
	default:
		s.logger.Error("a request failed", "path", r.URL.Path, "error", err)
		err = errors.New("internal error: see the node's log")
	}
	return &refusal{status, codeOf(status), err.Error()}
}

// retryAfter formats d for the Retry-After header: in whole seconds, at least one.
func retryAfter(d time.Duration) string {
	return strconv.Itoa(max(1, int((d+time.Second-1)/time.Second)))
}

// writeJSON sends an answer. It ignores errors, because then the client has disconnected.
func writeJSON(w http.ResponseWriter, code int, document any) {
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(document)
}

// answer sends what was asked for.
func answer(w http.ResponseWriter, document any) error {
	writeJSON(w, http.StatusOK, document)
	return nil
}

// outcome returns nil if a command was executed with success, else the error for the client. It distinguishes commands
// that were not executed from those whose outcome is unknown. wants are those of an acquire, else nil.
func outcome(wants []fsm.LockSpec, result fsm.Result, err error) error {
	switch {
	case errors.Is(err, backend.ErrUnknown): // first, because the error may also contain the refusal of a repetition
		return refuse(http.StatusGatewayTimeout,
			"the request may or may not have been executed: repeat it with the same "+headerKey+", or read the lock: "+err.Error())
	case errors.Is(err, backend.ErrOverloaded):
		return err
	case errors.Is(err, backend.ErrNotAcquired):
		return &refusal{http.StatusConflict, fsm.StatusTimeout.String(), err.Error()}
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return refuse(http.StatusServiceUnavailable, "nothing was done, because no node with a leader answered in time: "+err.Error())
	case err != nil || result.Status == fsm.StatusOK:
		return err
	case result.Status == fsm.StatusNobody:
		return errNoSession
	}
	return &refusal{statusOf(result.Status), result.Status.String(), backend.Refusal(wants, result).Error()}
}

// errNoSession does not reveal whether a session exists, because the client may not be its owner.
var errNoSession = &refusal{http.StatusNotFound, codeNoSession, "the session does not exist, has ended, or has another secret: open a new one"}

// statusOf returns the HTTP status for a refusal by the machine. The code is the name of the
// machine's status.
func statusOf(status fsm.Status) int {
	switch status {
	case fsm.StatusInvalid:
		return http.StatusBadRequest
	case fsm.StatusNobody, fsm.StatusNotHeld, fsm.StatusSessionGone:
		return http.StatusNotFound
	case fsm.StatusLimit:
		return http.StatusTooManyRequests
	case fsm.StatusLevel:
		return http.StatusNotImplemented
	case fsm.StatusUnconfirmed, fsm.StatusLate:
		return http.StatusServiceUnavailable
	default: // busy, timeout and conflicts
		return http.StatusConflict
	}
}
