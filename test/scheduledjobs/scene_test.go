//go:build linux

package scheduledjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// The kinds of an ending, other than a driver's error codes.
const (
	notDue      = "not due"
	notAcquired = "not acquired"
	itsResult   = "its result"
	itsError    = "its error"
	noEnding    = "none"
)

const rivalHost = "rival"

// An ending is how a tick has ended for its caller. The message is the driver's.
type ending struct{ kind, message string }

// A scene is one job, and the client that ticks it.
type scene struct {
	t           *testing.T
	client      client
	process     *clientdriver.Process
	node        *node
	wrongClocks *node
	job         clientdriver.Job
	slot        time.Time
	waitMillis  int64
}

// newScene has a job that is due: its slot was an hour ago, and its window is three hours long.
func newScene(t *testing.T, c client, n *node, p *clientdriver.Process) *scene {
	slot := time.Now().UTC().Add(-time.Hour).Truncate(time.Minute)
	return &scene{
		t: t, client: c, process: p, node: n, slot: slot, waitMillis: clientdriver.Forever,
		job: clientdriver.Job{Name: t.Name(), Schedule: fmt.Sprintf("%d %d * * *", slot.Minute(), slot.Hour()), TZ: "UTC"},
	}
}

func (s *scene) lock() string { return s.job.Name + "/lock" }

// moveTo continues with a new client process, of another service.
func (s *scene) moveTo(n *node, ttl time.Duration) {
	s.node, s.process = n, s.client.start(s.t, n.address, ttl)
}

func (s *scene) tick() *clientdriver.Call {
	j := s.job
	return s.process.Send(clientdriver.Request{
		Op: "acquire", Locks: []clientdriver.Lock{{Name: s.lock()}}, WaitMillis: s.waitMillis, Job: &j,
	})
}

func (s *scene) await(call *clientdriver.Call) clientdriver.Response {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*kit.WaitTimeout)
	defer cancel()
	r, err := call.Wait(ctx)
	if e, is := errors.AsType[*clientdriver.Error](err); is {
		return clientdriver.Response{Error: e.Code, Message: e.Message}
	}
	require.NoError(s.t, err)
	return r
}

// refused returns the ending of a tick that must not start its work.
func (s *scene) refused(call *clientdriver.Call) ending {
	r := s.await(call)
	require.False(s.t, r.OK, "the work must not start")
	switch {
	case r.Error != "":
		return ending{r.Error, r.Message}
	case r.NotDue:
		return ending{notDue, r.Message}
	}
	return ending{notAcquired, r.Message}
}

// start ticks, and returns once the work runs.
func (s *scene) start() clientdriver.ID {
	call := s.tick()
	r := s.await(call)
	require.True(s.t, r.OK, "got %+v; want the work to start", r)
	return call.ID
}

// finish ends the work with a release.
func (s *scene) finish(release clientdriver.Request) ending {
	release.Op = "release"
	switch r := s.await(s.process.Send(release)); {
	case r.Error != "":
		return ending{r.Error, r.Message}
	case !r.OK:
		return ending{"lost", r.Message}
	case release.Fail != "":
		return ending{itsError, r.Message}
	default:
		return ending{itsResult, r.Message}
	}
}

// revoke takes the lock from running work, and waits until the client has noticed.
func (s *scene) revoke(work clientdriver.ID) {
	out, err := s.lockd("revoke", "--force", s.lock()).CombinedOutput()
	require.NoError(s.t, err, string(out))
	s.awaitLoss(work)
}

func (s *scene) awaitLoss(work clientdriver.ID) {
	kit.WaitFor(s.t, "the loss to be noticed", func() bool {
		return !s.await(s.process.Send(clientdriver.Request{Op: "check", Grant: work})).OK
	})
}

// rivalTicks ticks the job from another host, without declaring it.
func (s *scene) rivalTicks(maxRun time.Duration) (*lockapi.Grant, error) {
	rival := s.node.rival
	spec := job.Spec{
		Schedule: s.job.Schedule, TZ: s.job.TZ, Window: time.Duration(s.job.WindowMillis) * time.Millisecond,
		Attempts: int(s.job.Attempts),
	}
	spec.Process, spec.MaxRun = &job.Process{Host: rivalHost}, maxRun
	handle := rival.Job(s.job.Name, spec).WithLocks(lockapi.Exclusive(s.lock()))
	return handle.Start(s.t.Context(), lockapi.StartOptions{Force: s.job.Force})
}

func (s *scene) rivalRuns(result error) {
	g, err := s.rivalTicks(0)
	require.NoError(s.t, err)
	require.NoError(s.t, g.Finish(s.t.Context(), job.EndOf(result)))
}

func (s *scene) rivalHolds() *lockapi.Grant {
	g, err := s.node.rival.Mutex(s.lock()).Acquire(s.t.Context())
	require.NoError(s.t, err)
	return g
}

// waits reports whether a tick joins its lock's queue, rather than ends.
func (s *scene) waits(call *clientdriver.Call) (isWaiting bool) {
	kit.WaitFor(s.t, "the tick to wait or end", func() bool {
		select {
		case <-call.Done():
			return true
		default:
			isWaiting = s.inspect().WaiterCount > 0
			return isWaiting
		}
	})
	return isWaiting
}

func (s *scene) inspect() lockapi.LockInfo {
	info, err := s.node.rival.Inspect(s.t.Context(), s.lock())
	require.NoError(s.t, err)
	return info
}

// run ticks with lockd run itself, for what no library has.
func (s *scene) run(env []string, flags []string, command ...string) ending {
	cmd := s.lockd(slices.Concat(s.client.command[1:], []string{"--ttl", ttl.String()}, flags,
		[]string{"--schedule", s.job.Schedule, s.job.Name, "--"}, command)...)
	cmd.Env = append(cmd.Env, env...)
	out, _ := cmd.CombinedOutput() // the exit code says it all
	return ending{message: fmt.Sprint(cmd.ProcessState.ExitCode(), " ", string(out))}
}
