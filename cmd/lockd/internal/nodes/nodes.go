// Package nodes is the HTTP client of the commands that observe a cluster.
package nodes

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	typeEvents = "text/event-stream"
	typeJSON   = "application/json"

	// silenceMax is the read timeout of a stream. A node sends a heartbeat every 10 s.
	silenceMax = 15 * time.Second
	// SizeMax protects against a server that is not a node. A real document is about 100 KB.
	SizeMax = 8 << 20
	// pauseMin and pauseMax bound the backoff after a round in which no node responded.
	pauseMin = 500 * time.Millisecond
	pauseMax = 5 * time.Second
)

var (
	errSilent = errors.New("the stream timed out")
	errEnded  = errors.New("the node closed the connection")
	// ErrNotLockd means that the response did not come from a compatible node.
	ErrNotLockd = errors.New("not a lockd node, or an incompatible version")
)

// An Event is a server-sent event. ID is the position to resume from, and is set only at the end of
// a batch.
type Event struct {
	ID   string
	Data []byte // valid until the next event
	// Cluster identifies the log that ID refers to. It is empty if the node does not say.
	Cluster string
}

// Read streams events from one node to handle, until ctx ends, the stream ends or handle fails. It
// always returns an error, which is a *backend.TooLateError if the node lacks the requested events.
func Read(ctx context.Context, web *remote.Web, endpoint, path string, handle func(Event) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceMax, func() { cancel(errSilent) })
	defer silence.Stop()
	response, err := web.Get(ctx, endpoint, path, http.Header{"Accept": {typeEvents}})
	if err != nil {
		return err
	}
	body, err := document(response, typeEvents)
	if err != nil {
		return err
	}
	defer body.Close()
	lines, e := bufio.NewScanner(body), Event{}
	lines.Buffer(nil, SizeMax)
	for lines.Scan() {
		silence.Reset(silenceMax)
		switch key, value, _ := strings.Cut(lines.Text(), ": "); {
		case key == "id":
			e.ID = value
		case key == "data":
			e.Data = []byte(value)
		case lines.Text() == "" && (e.ID != "" || e.Data != nil):
			e.Cluster = response.Header.Get("Lockd-Cluster-Id")
			if err := handle(e); err != nil {
				return err
			}
			e = Event{}
		}
	}
	if lines.Err() != nil {
		return cmp.Or(context.Cause(ctx), lines.Err())
	}
	return errEnded
}

// Fetch returns the JSON document at path from the first node that responds, both decoded and raw.
// It tries the preferred addresses before the endpoints of web. See Decode for field.
func Fetch[T any](ctx context.Context, web *remote.Web, path, field string, preferred ...string) (T, []byte, error) {
	var failed []remote.EndpointError
	for _, endpoint := range slices.Concat(preferred, web.Endpoints()) {
		decoded, raw, err := FetchFrom[T](ctx, web, endpoint, path, field)
		if err == nil {
			return decoded, raw, nil
		}
		failed = append(failed, remote.EndpointError{Endpoint: endpoint, Err: err})
	}
	var none T
	return none, nil, AllFailed(failed)
}

// FetchFrom is Fetch for one node.
func FetchFrom[T any](
	ctx context.Context, web *remote.Web, endpoint, path, field string,
) (decoded T, raw []byte, err error) {
	body, err := get(ctx, web, endpoint, path)
	if err != nil {
		return decoded, nil, err
	}
	defer body.Close()
	if raw, err = io.ReadAll(io.LimitReader(body, SizeMax)); err == nil {
		decoded, err = Decode[T](raw, field)
	}
	return decoded, raw, err
}

// Decode parses a JSON object. It returns ErrNotLockd unless the object has the given field, which
// distinguishes it from another program's JSON.
func Decode[T any](raw []byte, field string) (decoded T, err error) {
	var fields map[string]*json.RawMessage
	if json.Unmarshal(raw, &fields) != nil || fields[field] == nil || json.Unmarshal(raw, &decoded) != nil {
		err = ErrNotLockd
	}
	return decoded, err
}

func get(ctx context.Context, web *remote.Web, endpoint, path string) (io.ReadCloser, error) {
	response, err := web.Get(ctx, endpoint, path, http.Header{"Accept": {typeJSON}})
	if err != nil {
		return nil, err
	}
	return document(response, typeJSON)
}

// Post sends a POST request to one node.
func Post(ctx context.Context, web *remote.Web, endpoint, path string) (io.ReadCloser, error) {
	response, err := web.Post(ctx, endpoint, path)
	if err != nil {
		return nil, err
	}
	return document(response, typeJSON)
}

func document(response *http.Response, mediaType string) (io.ReadCloser, error) {
	if got, _, _ := mime.ParseMediaType(response.Header.Get("Content-Type")); response.StatusCode == http.StatusOK &&
		got == mediaType {
		return response.Body, nil
	}
	defer response.Body.Close()
	return nil, responseError(response)
}

// responseError converts an error response to an error.
func responseError(response *http.Response) error {
	var body struct{ Error, Code string }
	text, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	switch err := json.Unmarshal(text, &body); {
	case err != nil || body.Code == "" || body.Code == "no_such_path":
		return ErrNotLockd
	case body.Code == "no_session":
		return lockapi.ErrSessionGone
	case response.StatusCode == http.StatusGone:
		oldest, _ := strconv.ParseUint(response.Header.Get("Lockd-Oldest-Index"), 10, 64) // 0 if absent
		return &backend.TooLateError{Oldest: api.Index(oldest)}
	case response.StatusCode == http.StatusUnauthorized, response.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %s", lockapi.ErrForbidden, body.Error)
	case response.StatusCode == http.StatusBadRequest: // the request is valid, so the node must require TLS
		return &certs.Problem{Err: errors.New(body.Error)}
	case response.StatusCode == http.StatusTooManyRequests, body.Code == "overloaded":
		return overloaded(body.Error)
	}
	return errors.New(body.Error)
}

// overloaded is ErrOverloaded with the node's message.
type overloaded string

func (o overloaded) Error() string { return string(o) }

func (o overloaded) Is(target error) bool { return target == lockapi.ErrOverloaded }

// Each calls read for each endpoint in turn, starting at index at, until ctx ends. read returns
// when its stream ends, and reports whether it received anything. After each full round of
// failures, Each calls failed, and stops if that returns an error.
func Each(
	ctx context.Context, web *remote.Web, at int, read func(i int, endpoint string) (received bool, err error),
	failed func(error) error,
) error {
	endpoints := web.Endpoints()
	errs := make([]remote.EndpointError, len(endpoints))
	for rounds, failures := 0, 0; ctx.Err() == nil; at++ {
		i := at % len(endpoints)
		begun := time.Now()
		received, err := read(i, endpoints[i])
		if ctx.Err() != nil {
			break
		}
		if received {
			rounds, failures = 0, 0
		}
		errs[i] = remote.EndpointError{Endpoint: endpoints[i], Err: err}
		failures++
		switch {
		case failures >= len(endpoints):
			failures = 0
			if err := failed(AllFailed(errs)); err != nil {
				return err
			}
			wait.For(ctx, nil, wait.Backoff(rounds, pauseMin, pauseMax))
			rounds++
		case time.Since(begun) < pauseMin: // do not spin on a node that disconnects immediately
			wait.For(ctx, nil, pauseMin/5)
		}
	}
	return context.Cause(ctx)
}

// AllFailed returns the error for a request that failed at every endpoint. A denial by policy takes
// precedence.
func AllFailed(failed []remote.EndpointError) error {
	for _, f := range failed {
		if errors.Is(f.Err, lockapi.ErrForbidden) {
			return f.Err
		}
	}
	return &remote.UnreachedError{Endpoints: failed}
}
