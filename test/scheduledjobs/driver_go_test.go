//go:build linux

package scheduledjobs

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

type goDriver struct {
	client *lockapi.Client
	names  nameServer
}

func (d *goDriver) connect(r clientdriver.Request) clientdriver.Response {
	options := lockapi.Options{TTL: time.Duration(r.TTLMillis) * time.Millisecond, BackgroundRelease: r.BackgroundRelease}
	err := d.names.install(r)
	if err != nil {
		return responseOf(err)
	}
	if d.client, err = lockapi.Open(context.Background(), "lockd://"+strings.Join(r.Endpoints, ","), options); err != nil {
		return clientdriver.Response{Error: "invalid", Message: err.Error()}
	}
	return clientdriver.Response{OK: true, Features: []string{"hosts", "jobs", "max_hold", "background_release"}}
}

func (d *goDriver) serve(r clientdriver.Request) (clientdriver.Response, work) {
	switch {
	case r.Op == "hosts":
		d.names.hosts.Store(&r)
		return clientdriver.Response{OK: true}, nil
	case r.Op == "close":
		_ = d.client.Close(context.Background()) // it is closed even if no node has confirmed that
		return clientdriver.Response{OK: true}, nil
	case r.Op == "acquire" && r.Job != nil:
		return d.tick(r)
	case r.Op == "acquire" && r.WaitMillis == clientdriver.Forever:
		maxHold := time.Duration(r.MaxHoldMillis) * time.Millisecond
		grant, err := d.client.Mutex(r.Locks[0].Name).WithMaxHold(maxHold).Acquire(context.Background())
		if err != nil {
			return responseOf(err), nil
		}
		return clientdriver.Response{OK: true, Tokens: []clientdriver.Token{clientdriver.Token(grant.Token)}}, goHold{grant}
	}
	return clientdriver.Response{Error: "unsupported"}, nil
}

type goHold struct{ grant *lockapi.Grant }

func (h goHold) isValid() bool { return h.grant.Valid() }

func (h goHold) finish(clientdriver.Request) clientdriver.Response {
	return clientdriver.Response{OK: h.grant.Release(context.Background()) == nil}
}

func specOf(j clientdriver.Job) job.Spec {
	return job.Spec{
		Schedule: j.Schedule, TZ: j.TZ, Window: time.Duration(j.WindowMillis) * time.Millisecond,
		Days: map[string]job.Days{"either": job.EitherDay, "both": job.BothDays}[j.Days], Attempts: int(j.Attempts),
	}
}

func (d *goDriver) tick(r clientdriver.Request) (clientdriver.Response, work) {
	ctx, stop := context.WithCancel(context.Background())
	if r.WaitMillis > 0 {
		time.AfterFunc(time.Duration(r.WaitMillis)*time.Millisecond, stop)
	}
	handle := d.client.Job(r.Job.Name, specOf(*r.Job)).WithLocks(lockapi.Exclusive(r.Locks[0].Name))
	grant, err := handle.Start(ctx, lockapi.StartOptions{Force: r.Job.Force})
	if err != nil {
		stop()
		return responseOf(err), nil
	}
	w := &goWork{grant: grant, stop: stop, order: make(chan error, 1), result: make(chan error, 1)}
	slot := make(chan time.Time)
	go func() {
		w.result <- grant.Do(ctx, func(ctx context.Context, _ lockapi.Token) error {
			slot <- lockapi.SlotOf(ctx)
			return <-w.order
		})
	}()
	select {
	case at := <-slot:
		tokens := []clientdriver.Token{clientdriver.Token(grant.Token)}
		return clientdriver.Response{OK: true, Tokens: tokens, SlotMillis: at.UnixMilli()}, w
	case err := <-w.result:
		return responseOf(err), nil
	}
}

// responseOf describes a tick that has not started its work. The message is its verdict, if any.
func responseOf(err error) (r clientdriver.Response) {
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
		r.Error = "bad_tick"
	case errors.Is(err, lockapi.ErrUnavailable):
		r.Error = "unavailable"
	case errors.Is(err, lockapi.ErrLost):
		r.Error = "lost"
	default:
		r.Error, r.Message = "other", err.Error()
	}
	return r
}

type goWork struct {
	grant         *lockapi.Grant
	stop          context.CancelFunc
	order, result chan error
}

func (w *goWork) isValid() bool { return w.grant.Valid() }

func (w *goWork) finish(r clientdriver.Request) clientdriver.Response {
	defer w.stop()
	var failure error
	if r.Fail != "" {
		failure = errors.New(r.Fail)
	}
	if r.Stop {
		w.stop()
	}
	w.order <- failure
	switch err := <-w.result; {
	case errors.Is(err, lockapi.ErrLost):
		return clientdriver.Response{}
	case !errors.Is(err, failure):
		return responseOf(err)
	}
	return clientdriver.Response{OK: true}
}
