// Package nodes reads what nodes say over HTTP, for commands that watch a cluster.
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
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/transport/certs"
)

const (
	typeEvents = "text/event-stream"

	// silenceMax is how long a node may say nothing. It says something every 10 s, also if nothing has changed.
	silenceMax = 15 * time.Second
	// SizeMax is for what answers and is no node. A document has some 100 KB.
	SizeMax = 8 << 20
	// pauseMin and pauseMax are between two rounds in which no node has answered.
	pauseMin = 500 * time.Millisecond
	pauseMax = 5 * time.Second
)

var (
	errSilent = errors.New("it says nothing any more")
	errEnded  = errors.New("it has ended the connection")
	// ErrForeign: what answers is no node.
	ErrForeign = errors.New("that is no node of lockd, or one of another version")
	// ErrTooLate: the node does not have what was asked for any more. Another one may.
	ErrTooLate = errors.New("too late")
)

// An Event is one of a stream. ID is where to go on after it; "" if it is not the last of its kind.
type Event struct {
	ID   string
	Data []byte // valid until the next event
}

// Read tells the events that a path of one node has, until ctx ends or tell returns an error. The error says why there are no more.
func Read(ctx context.Context, web *remote.Web, endpoint, path string, tell func(Event) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceMax, func() { cancel(errSilent) })
	defer silence.Stop()
	body, err := get(ctx, web, endpoint, path, typeEvents)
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
			if err := tell(e); err != nil {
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
	var decoded T
	for _, endpoint := range slices.Concat(preferred, web.Endpoints()) {
		var raw []byte
		body, err := get(ctx, web, endpoint, path, "application/json")
		if err == nil {
			raw, err = io.ReadAll(io.LimitReader(body, SizeMax))
			_ = body.Close()
		}
		if err == nil {
			if decoded, err = Decode[T](raw, field); err == nil {
				return decoded, raw, nil
			}
		}
		failed = append(failed, remote.EndpointError{Endpoint: endpoint, Err: err})
	}
	return decoded, nil, AllFailed(failed)
}

// Decode parses a JSON object. It returns ErrForeign unless the object has the given field, which
// distinguishes it from another program's JSON.
func Decode[T any](raw []byte, field string) (decoded T, err error) {
	var fields map[string]*json.RawMessage
	if json.Unmarshal(raw, &fields) != nil || fields[field] == nil || json.Unmarshal(raw, &decoded) != nil {
		err = ErrForeign
	}
	return decoded, err
}

func get(ctx context.Context, web *remote.Web, endpoint, path, form string) (io.ReadCloser, error) {
	answer, err := web.Get(ctx, endpoint, path, http.Header{"Accept": {form}})
	if err != nil {
		return nil, err
	}
	return document(answer, form)
}

// Post has one node change something.
func Post(ctx context.Context, web *remote.Web, endpoint, path string) (io.ReadCloser, error) {
	answer, err := web.Post(ctx, endpoint, path)
	if err != nil {
		return nil, err
	}
	return document(answer, "application/json")
}

func document(answer *http.Response, form string) (io.ReadCloser, error) {
	if got, _, _ := mime.ParseMediaType(answer.Header.Get("Content-Type")); answer.StatusCode == http.StatusOK && got == form {
		return answer.Body, nil
	}
	defer answer.Body.Close()
	return nil, refusal(answer)
}

// refusal is the error in an answer that is no document.
func refusal(answer *http.Response) error {
	var said struct{ Error, Code string }
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 64<<10))
	switch err := json.Unmarshal(text, &said); {
	case err != nil || said.Code == "" || said.Code == "no_such_path":
		return ErrForeign
	case said.Code == "no_session":
		return lockapi.ErrSessionGone
	case answer.StatusCode == http.StatusGone:
		return fmt.Errorf("%w: %s", ErrTooLate, said.Error)
	case answer.StatusCode == http.StatusUnauthorized, answer.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: %s", lockapi.ErrForbidden, said.Error)
	case answer.StatusCode == http.StatusBadRequest: // there is nothing wrong with the request but that it is not encrypted
		return &certs.Problem{Err: errors.New(said.Error)}
	case answer.StatusCode == http.StatusTooManyRequests, said.Code == "overloaded":
		return overloaded(said.Error)
	}
	return errors.New(said.Error)
}

// overloaded is a lockapi.ErrOverloaded in the words of a node.
type overloaded string

func (o overloaded) Error() string { return string(o) }

func (o overloaded) Is(target error) bool { return target == lockapi.ErrOverloaded }

// Each asks one node after the other, from the one at an index on, until ctx ends. ask returns when its node says no more, and whether it has said
// anything. If no node has answered, failed is told why, and may end it with an error.
func Each(ctx context.Context, web *remote.Web, at int, ask func(i int, endpoint string) (heard bool, err error), failed func(error) error) error {
	endpoints := web.Endpoints()
	errs := make([]remote.EndpointError, len(endpoints))
	for rounds, failures := 0, 0; ctx.Err() == nil; at++ {
		i := at % len(endpoints)
		begun := time.Now()
		heard, err := ask(i, endpoints[i])
		if ctx.Err() != nil {
			break
		}
		if heard {
			rounds, failures = 0, 0
		}
		errs[i] = remote.EndpointError{Endpoint: endpoints[i], Err: err}
		switch failures++; {
		case failures >= len(endpoints):
			failures = 0
			if err := failed(AllFailed(errs)); err != nil {
				return err
			}
			wait.For(ctx, nil, wait.Backoff(rounds, pauseMin, pauseMax))
			rounds++
		case time.Since(begun) < pauseMin: // one that only answers for a moment must not be asked all the time
			wait.For(ctx, nil, pauseMin/5)
		}
	}
	return context.Cause(ctx)
}

// AllFailed is the error if no endpoint answers. If one knows the client and refuses it, that is the reason.
func AllFailed(failed []remote.EndpointError) error {
	for _, f := range failed {
		if errors.Is(f.Err, lockapi.ErrForbidden) {
			return f.Err
		}
	}
	return &remote.UnreachedError{Endpoints: failed}
}
