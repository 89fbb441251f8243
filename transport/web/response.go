package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/service"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

const (
	typeJSON   = "application/json"
	typeBackup = "application/octet-stream"
	typeText   = "text/plain; charset=utf-8"
)

// Error codes that derive from neither an HTTP status nor a state machine status.
const (
	codeOverloaded   = "overloaded"
	codeNoSession    = "no_session"
	codeWrongCluster = "wrong_cluster"
	codeRefused      = "refused"
	codeNoJob        = "no_job"
)

// A httpError is an error response. Every error under /v1 has a human-readable message and a
// machine-readable code.
type httpError struct {
	status     int // HTTP status
	code, text string
}

func (r *httpError) Error() string { return r.text }

// newHTTPError returns an error with the default code for the HTTP status.
func newHTTPError(status int, text string) error {
	return &httpError{status, defaultCode(status), text}
}

// invalid returns the error for a malformed request.
func invalid(text string) error { return newHTTPError(http.StatusBadRequest, text) }

// defaultCode returns the default code for an HTTP status.
func defaultCode(status int) string {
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
		return "compacted"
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
	Error   string        `json:"error"`
	Code    string        `json:"code"`
	Lock    *jsondoc.Lock `json:"lock,omitempty"` // see lockError
	Blocker *blocker      `json:"blocked_by,omitempty"`
}

// A reportedError is the failure of a request whose response has begun. Its handler has already
// told the client.
type reportedError struct{ error }

// fail writes an error response.
func (s *Server) fail(w http.ResponseWriter, r *http.Request, err error) {
	if errors.As(err, new(reportedError)) {
		return
	}
	a := s.toHTTPError(w.Header(), r.URL.Path, err)
	if a.status == http.StatusServiceUnavailable && w.Header().Get("Retry-After") == "" {
		w.Header().Set("Retry-After", "1")
	}
	body := errorBody{Error: usertext.Message(a.text), Code: a.code}
	if about, ok := errors.AsType[*lockError](err); ok {
		body.Lock = &about.lock
	}
	if blocked, ok := errors.AsType[*blockedError](err); ok {
		body.Blocker = blocked.by
	}
	writeJSON(w, a.status, body)
}

// toHTTPError maps an error to its response and sets the headers. Internal errors are logged, and
// hidden from the client.
func (s *Server) toHTTPError(h http.Header, path string, err error) *httpError {
	if is, ok := errors.AsType[*httpError](err); ok {
		return is
	}
	status := http.StatusInternalServerError
	denied, isDenied := errors.AsType[*access.Denied](err)
	overload, isOverload := errors.AsType[*backend.OverloadError](err)
	switch {
	case isDenied && denied.Unknown():
		h.Set("WWW-Authenticate", `Bearer realm="lockd"`)
		return &httpError{http.StatusUnauthorized, "unauthenticated", err.Error()}
	case isDenied:
		return &httpError{http.StatusForbidden, "forbidden", err.Error()}
	case isOverload:
		h.Set("Retry-After", retryAfter(overload.RetryAfter))
		if _, own := errors.AsType[*usage.Excess](err); own {
			return &httpError{http.StatusTooManyRequests, api.StatusLimit.String(), err.Error()}
		}
		return &httpError{http.StatusServiceUnavailable, codeOverloaded, err.Error()}
	case errors.Is(err, service.ErrWrongCluster):
		return &httpError{http.StatusMisdirectedRequest, codeWrongCluster, err.Error()}
	case errors.Is(err, backend.ErrInvalid), errors.Is(err, backend.ErrLimit):
		status = http.StatusBadRequest
	case errors.Is(err, backend.ErrCompacted):
		status = http.StatusGone
	case errors.Is(err, backend.ErrUnsupported):
		status = http.StatusNotImplemented
	case errors.Is(err, context.DeadlineExceeded):
		status, err = http.StatusServiceUnavailable,
			errors.New("timed out, possibly because there is no leader; a read with stale=true needs none")
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, backend.ErrUnknown), errors.Is(err, backend.ErrClosed),
		errors.Is(err, context.Canceled):
		status = http.StatusServiceUnavailable
	default:
		s.logger.Error("request failed", "path", path, "error", err)
		err = errors.New("internal error: see the node's log")
	}
	return &httpError{status, defaultCode(status), err.Error()}
}

// retryAfter formats d for the Retry-After header: in whole seconds, at least one.
func retryAfter(d time.Duration) string {
	return strconv.Itoa(max(1, int((d+time.Second-1)/time.Second)))
}

// writeJSON writes a response. It ignores write errors, which mean that the client has
// disconnected.
func writeJSON(w http.ResponseWriter, code int, document any) {
	w.Header().Set("Content-Type", typeJSON)
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(document)
}

// respond writes a successful response.
func respond(w http.ResponseWriter, document any) error {
	writeJSON(w, http.StatusOK, document)
	return nil
}

// outcome returns nil if a command succeeded, and otherwise the error for the client. It
// distinguishes commands that were not executed from those with an unknown outcome. wants is nil
// unless the command is an acquire.
func outcome(wants []api.LockSpec, result api.Result, err error) error {
	switch {
	case errors.Is(err, backend.ErrUnknown): // first: err may also wrap the rejection of a retry
		return newHTTPError(http.StatusGatewayTimeout,
			"the request might have been executed: retry with the same "+headerKey+", or read the lock: "+err.Error())
	case errors.Is(err, backend.ErrOverloaded):
		return err
	case errors.Is(err, backend.ErrNotAcquired):
		return &httpError{http.StatusConflict, api.StatusTimeout.String(), err.Error()}
	case errors.Is(err, backend.ErrUnavailable), errors.Is(err, context.DeadlineExceeded):
		return newHTTPError(http.StatusServiceUnavailable, "not executed: no node with a leader responded in time: "+
			err.Error())
	case err != nil || result.Status == api.StatusOK:
		return err
	case result.Status == api.StatusBadBeneficiary:
		return errNoSession
	}
	return &httpError{httpStatus(result.Status), result.Status.String(), backend.Refusal(wants, result).Error()}
}

// errNoSession does not reveal whether the session exists, because the client might not own it.
var errNoSession = &httpError{http.StatusNotFound, codeNoSession,
	"unknown or expired session, or wrong secret: open a new one"}

// httpStatus maps a state machine status to an HTTP status.
func httpStatus(status api.Status) int {
	switch status {
	case api.StatusInvalid:
		return http.StatusBadRequest
	case api.StatusBadBeneficiary, api.StatusNotHeld, api.StatusSessionGone:
		return http.StatusNotFound
	case api.StatusLimit:
		return http.StatusTooManyRequests
	case api.StatusLevel:
		return http.StatusNotImplemented
	case api.StatusLate:
		return http.StatusServiceUnavailable
	default: // busy, timeout and conflicts
		return http.StatusConflict
	}
}

// A blocker is an api.Blocker in JSON. It has durations, so that a client can show times by its own
// clock and in its own zone.
type blocker struct {
	Name string `json:"name"`
	Who  string `json:"who"`
	Why  string `json:"why,omitempty"`
	Role string `json:"role"`
	For  int64  `json:"for_ms"`
	Left int64  `json:"left_ms,omitempty"`
}

// newBlocker returns the blocker of a redacted result, or nil.
func newBlocker(r *api.Result) *blocker {
	b, ok := r.Blocker()
	if !ok {
		return nil
	}
	return &blocker{b.Name, b.Who, b.Why, b.Role.String(), int64(b.For / api.Millisecond), int64(b.Left / api.Millisecond)}
}

// size returns the bytes of its texts, or 0 for nil.
func (b *blocker) size() int {
	if b == nil {
		return 0
	}
	return len(b.Name) + len(b.Who) + len(b.Why)
}

// A blockedError is the error of an acquire, with who was in its way, or nil.
type blockedError struct {
	error
	by *blocker
}

func (e *blockedError) Unwrap() error { return e.error }
