// Command godriver is the driver of the Go client: see "Write a driver" in
// test/conformance/PROTOCOL.md. Instead of endpoints, it also accepts the URL of a backend.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/election"
	_ "github.com/lockd-io/lockd/lockapi/etcd"  // etcd://
	_ "github.com/lockd-io/lockd/lockapi/local" // local://
	"github.com/lockd-io/lockd/lockapi/manager"
	"github.com/lockd-io/lockd/lockapi/plumbing/clientconfig"
	_ "github.com/lockd-io/lockd/lockapi/redis"  // redis://
	_ "github.com/lockd-io/lockd/lockapi/remote" // lockd://
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

type (
	request  = clientdriver.Request
	response = clientdriver.Response
)

func main() {
	d := &driver{holds: map[clientdriver.ID]*hold{}}
	clientdriver.Serve(d.serve)
}

type driver struct {
	client *lockapi.Client
	names  nameServer

	programs sync.Map // *program, by Request.Client

	mu    sync.Mutex // guards holds
	holds map[clientdriver.ID]*hold
}

func (d *driver) serve(r request) response {
	switch {
	case r.Op == "connect":
		return d.connect(r)
	case r.Op == "step":
		p, _ := d.programs.Load(r.Client)
		return p.(*program).perform(*r.Step)
	case d.client == nil:
		return response{Error: "unsupported"}
	case r.Grant != 0:
		return d.serveHold(d.hold(r.Grant), r)
	}
	ctx := context.Background()
	switch r.Op {
	case "hosts":
		d.names.hosts.Store(&r)
		return response{OK: true}
	case "acquire":
		return d.acquire(r)
	case "discard":
		limited, cancel := withWait(ctx, r)
		defer cancel()
		return respond(response{OK: true}, d.client.Discard(limited, r.Ticket))
	case "inspect":
		held, err := d.client.Mutex(r.Name).IsLocked(ctx)
		return respond(response{OK: held}, err)
	case "leader":
		for leader, err := range election.Observe(ctx, d.client, r.Name) {
			return respond(response{OK: leader.Candidate != "", Candidate: leader.Candidate}, err)
		}
	case "load":
		stored, err := d.client.Load(ctx, r.Name)
		return respond(response{OK: stored.Value != "", Value: stored.Value, Token: fmt.Sprint(uint64(stored.Token))}, err)
	case "close":
		return d.close(ctx)
	}
	return response{Error: "unsupported"}
}

func (d *driver) connect(r request) response {
	url := strings.Join(r.Endpoints, ",")
	if !strings.Contains(url, "://") {
		url = "lockd://" + url
	}
	if r.Cluster != "" {
		url += "?cluster=" + r.Cluster
	}
	given, err := clientconfig.FromEnvironment()
	if err != nil {
		return respond(response{}, err)
	}
	url = (&clientconfig.Settings{Backend: url, EndpointsOnly: given.EndpointsOnly}).URL()
	options := lockapi.Options{TTL: millis(r.TTLMillis), BackgroundRelease: r.BackgroundRelease}
	if r.Client != 0 {
		client, err := lockapi.Open(context.Background(), url, options)
		d.programs.Store(r.Client, &program{client: client, manager: manager.New()})
		return respond(response{OK: true}, err)
	}
	err = d.names.install(r)
	if err == nil {
		d.client, err = lockapi.Open(context.Background(), url, options)
	}
	return respond(response{OK: true, Features: []string{
		"all", "background_release", "cancel", "detach", "election", "fleet", "grpc", "hosts", "inspect", "jobs",
		"lost", "max_hold", "min_hold", "note", "permits", "shared", "values", "wanted", "within", "work",
		"blocker", "callers", "go", "manager", "passed", "reentrant", "reentrant_sets",
	}}, err)
}

func (d *driver) close(ctx context.Context) response {
	_ = d.client.Close(ctx) // it is closed even if work still runs, or no node has confirmed that
	return response{OK: true}
}

func millis(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// respond returns success if err is nil, and otherwise describes err. The message of a tick's error
// is its verdict.
func respond(success response, err error) (r response) {
	if err == nil {
		return success
	}
	if e, is := errors.AsType[*lockapi.TickError](err); is {
		r.Message = string(e.Verdict)
	}
	switch {
	case errors.Is(err, backend.ErrNotDue):
		r.NotDue = true
	case errors.Is(err, lockapi.ErrClosed):
		r.Error = "closed"
	case errors.Is(err, lockapi.ErrNotRun):
	case errors.Is(err, lockapi.ErrInvalid):
		r.Error, r.Message = "invalid", cmp.Or(r.Message, err.Error())
	case errors.Is(err, lockapi.ErrHoldEnded):
		r.Error, r.Message = "hold_ended", err.Error()
	case errors.Is(err, lockapi.ErrDeadlock):
		r.Error = "deadlock"
	case errors.Is(err, lockapi.ErrUnsupported):
		r.Error = "unsupported"
	case errors.Is(err, lockapi.ErrLost):
		r.Error = "lost"
	case errors.Is(err, context.Canceled):
		r.Error = "canceled"
	case errors.Is(err, lockapi.ErrUnavailable), errors.Is(err, lockapi.ErrUnknown):
		r.Error, r.Message = "unavailable", cmp.Or(r.Message, err.Error())
	case errors.Is(err, lockapi.ErrNotAcquired):
		r.Message = cmp.Or(r.Message, err.Error())
	case errors.Is(err, context.DeadlineExceeded): // the wait ended before any response
		r.Error, r.Message = "unavailable", cmp.Or(r.Message, err.Error())
	default:
		r.Error, r.Message = "other", err.Error()
	}
	return r
}
