package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/phrase"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
)

// ErrNotLockd means that the response did not come from a compatible node.
var ErrNotLockd = errors.New("not a lockd node, or an incompatible version")

// A nodeError is a node's error response. It matches the backend errors that its code stands for.
type nodeError struct {
	Text string        `json:"error"`
	Code string        `json:"code"`
	Lock *jsondoc.Lock `json:"lock"` // if it explains why a hold was not taken or freed
}

func (e *nodeError) Error() string { return e.Text }

func (e *nodeError) Unwrap() []error {
	switch e.Code {
	case "invalid", "wrong_cluster":
		return []error{backend.ErrInvalid}
	case "unauthenticated", "forbidden":
		return []error{backend.ErrForbidden}
	case "no_session":
		return []error{backend.ErrSessionGone}
	case "refused":
		return []error{backend.ErrRefused}
	case "unsupported", "level":
		return []error{backend.ErrUnsupported}
	case "limit", "overloaded":
		return []error{backend.ErrOverloaded, backend.ErrUnavailable}
	case "unavailable", "late":
		return []error{backend.ErrUnavailable}
	case "unknown", "internal":
		return []error{backend.ErrUnknown}
	}
	return nil
}

// bodyOf returns the body of a successful response of the given type, which the caller must close.
func bodyOf(response *http.Response, mediaType string) (io.ReadCloser, error) {
	got, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type"))
	if response.StatusCode == http.StatusOK && got == mediaType {
		return response.Body, nil
	}
	defer response.Body.Close()
	e := new(nodeError)
	switch err := json.NewDecoder(io.LimitReader(response.Body, sizeMax)).Decode(e); {
	case err != nil || e.Code == "" || e.Code == "no_such_path":
		return nil, ErrNotLockd
	case response.StatusCode == http.StatusGone:
		oldest, _ := strconv.ParseUint(response.Header.Get("Lockd-Oldest-Index"), 10, 64) // 0 if absent
		return nil, &backend.CompactedError{Oldest: api.Index(oldest)}
	case response.StatusCode == http.StatusBadRequest && strings.HasPrefix(e.Text, "lockd: "+phrase.NeedsTLS):
		return nil, &pki.Problem{Err: errors.New(e.Text)}
	}
	return nil, e
}

// unknown returns the error for an action that was sent, but got no complete response from a node.
// It hides the cause's kind, which would suggest that nothing has happened.
func unknown(ctx context.Context, cause error) error {
	return fmt.Errorf("%w: %s", backend.ErrUnknown, cmp.Or(context.Cause(ctx), cause).Error())
}

// AllFailed returns the error for a request that failed at every endpoint. A denial by policy takes
// precedence.
func AllFailed(failed []remote.EndpointError) error {
	for _, f := range failed {
		if errors.Is(f.Err, backend.ErrForbidden) {
			return f.Err
		}
	}
	return &remote.UnreachedError{Endpoints: failed}
}
