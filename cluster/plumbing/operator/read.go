package operator

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/remote"
)

const (
	// silenceMax is the read timeout of a stream. A node sends a heartbeat at least every 10 s.
	silenceMax = 15 * time.Second
	// pauseMin and pauseMax bound the backoff after a round in which no node responded.
	pauseMin = 500 * time.Millisecond
	pauseMax = 5 * time.Second
)

var (
	errSilent = errors.New("the stream timed out")
	errEnded  = errors.New("the node closed the connection")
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
// always returns an error, which is a *backend.CompactedError if the node lacks the requested
// events.
func (c *Client) Read(ctx context.Context, endpoint, path string, handle func(Event) error) error {
	return c.ReadWithHeartbeats(ctx, endpoint, path, handle, func() {})
}

// ReadWithHeartbeats is like Read, and calls heartbeat for each comment in the stream.
func (c *Client) ReadWithHeartbeats(
	ctx context.Context, endpoint, path string, handle func(Event) error, heartbeat func(),
) error {
	c.AwaitLookup(ctx, endpoint)
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(silenceMax, func() { cancel(errSilent) })
	defer silence.Stop()
	response, err := c.Get(ctx, endpoint, path, http.Header{"Accept": {typeEvents}})
	if err != nil {
		return err
	}
	body, err := bodyOf(response, typeEvents)
	if err != nil {
		return err
	}
	defer body.Close()
	lines, e := bufio.NewScanner(body), Event{}
	lines.Buffer(nil, sizeMax)
	for lines.Scan() {
		silence.Reset(silenceMax)
		switch key, value, _ := strings.Cut(lines.Text(), ": "); {
		case strings.HasPrefix(lines.Text(), ":"):
			heartbeat()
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
// It tries the preferred addresses before the endpoints. See Decode for field.
func Fetch[T any](ctx context.Context, c *Client, path, field string, preferred ...string) (T, []byte, error) {
	var failed []remote.EndpointError
	for _, endpoint := range slices.Concat(preferred, c.endpoints) {
		decoded, raw, err := fetch[T](ctx, c, target{endpoint, endpoint}, request{path: path}, field)
		if err == nil {
			return decoded, raw, nil
		}
		failed = append(failed, remote.EndpointError{Endpoint: endpoint, Err: err})
	}
	//fault:read-stops-at-a-spare false
	if member, found := c.memberBehind(ctx, failed); found {
		if decoded, raw, err := fetch[T](ctx, c, member, request{path: path}, field); err == nil {
			return decoded, raw, nil
		}
	}
	var none T
	return none, nil, AllFailed(failed)
}

// memberBehind returns the leader if an endpoint is a spare, which under a policy relays no read.
func (c *Client) memberBehind(ctx context.Context, failed []remote.EndpointError) (_ target, found bool) {
	for _, f := range failed {
		if !errors.As(f.Err, new(*nodeError)) || !errors.Is(f.Err, backend.ErrUnavailable) {
			continue
		}
		if n := c.probe(ctx, target{f.Endpoint, f.Endpoint}); n.status.Fleet != nil && n.status.Fleet.Spare {
			best := c.improve(ctx, n)
			return best.target, best != n
		}
	}
	return target{}, false
}

// OKToStop asks the leader or, without one, another node whether the cluster would keep granting
// without the member id. It changes nothing. The error is backend.ErrInvalid if there is no such
// member, backend.ErrUnavailable if the node cannot tell, or one of Status.
func (c *Client) OKToStop(ctx context.Context, id string) (admin.StopVerdict, error) {
	c.chosen.Store(nil)
	n, err := c.choose(ctx)
	if err != nil {
		return admin.StopVerdict{}, err
	}
	q := request{path: "/v1/members/" + url.PathEscape(id) + "/ok-to-stop", cluster: n.status.ClusterID}
	ctx, cancel := context.WithTimeout(ctx, 2*c.patience()) // a server can also stall within the body
	defer cancel()
	verdict, _, err := fetch[admin.StopVerdict](ctx, c, n.target, q, "ok")
	if err != nil && !errors.As(err, new(*nodeError)) {
		err = c.unreached([]*node{{target: n.target, err: err}})
	}
	return verdict, err
}

// fetch is Fetch for one node.
func fetch[T any](
	ctx context.Context, c *Client, to target, q request, field string,
) (decoded T, raw []byte, err error) {
	q.header = http.Header{"Accept": {typeJSON}}
	response, _, err := c.send(ctx, to, q)
	if err != nil {
		return decoded, nil, err
	}
	body, err := bodyOf(response, typeJSON)
	if err != nil {
		return decoded, nil, err
	}
	defer body.Close()
	if raw, err = io.ReadAll(io.LimitReader(body, sizeMax)); err == nil {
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

// Each calls read for each endpoint in turn, starting at index at, until ctx ends. read returns
// when its stream ends, and reports whether it received anything. After each full round of
// failures, Each calls failed, and stops if that returns an error.
func (c *Client) Each(
	ctx context.Context, at int, read func(i int, endpoint string) (received bool, err error),
	failed func(error) error,
) error {
	endpoints := c.endpoints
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
