package access

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// sampleCallers returns clients of the sample policy. The stranger's auth token is invalid.
func sampleCallers(t *testing.T) (app, ops, anyone, stranger *Caller) {
	anyone = openAuthorizer(t, sample).Anonymous("test")
	return anyone.With("new"), anyone.With("ops"), anyone, anyone.With("wrong")
}

func forJob(op api.Op, job, lock string) *api.Command {
	return &api.Command{Op: op, Job: &api.JobReport{Name: job}, Specs: []api.LockSpec{{Name: lock}}}
}

func TestChecks(t *testing.T) {
	app, ops, anyone, stranger := sampleCallers(t)
	const leases, get = "/etcdserverpb.Lease/LeaseLeases", "/etcdserverpb.KV/Range"
	for i, c := range []struct {
		err  error
		want string // the denial; "" if allowed
	}{
		{stranger.Check("release"), ""},
		{anyone.Check("renew"), ""},
		{stranger.Check("renew"), "this auth token is not in the node's policy"},
		{app.Check("open"), ""},
		{ops.Check("open"), "ops needs the right to acquire names"},
		{ops.Check("acquire"), "ops needs the right to acquire names"},
		{ops.CheckCommand(&api.Command{Op: api.OpAcquire}), "ops needs the right to acquire names"},
		{app.CheckCommand(forJob(api.OpAcquire, "app/job", "app/lock")), ""},
		{app.CheckCommand(forJob(api.OpAcquire, "job", "app/lock")), `app needs the right to acquire "job"`},
		{app.CheckCommand(forJob(api.OpAcquire, "app/job", "lock")), `app needs the right to acquire "lock"`},
		{app.CheckCommand(forJob(api.OpJob, "app/job", "")), ""},
		{app.CheckCommand(forJob(api.OpJob, "job", "app/lock")), `app needs the right to acquire "job"`},
		{ops.Check(leases), ""},
		{app.Check(leases), "app needs the right to read all names"},
		{ops.Check("POST /v1/members"), ""},
		{app.Check("POST /v1/fleet/recover"), "app needs the right to administer the cluster"},
		{app.Check("POST /v1/members"), "app needs the right to administer the cluster"},
		{app.CheckAs("login", "acquire", "app/x"), ""},
		{app.CheckAs("login", "acquire", "x"), `app needs the right to acquire "x"`},
		{app.CheckPrefix(get, "app/"), ""},
		{app.CheckPrefix(get, "app"), `app needs the right to read all names that begin with "app"`},
		{app.CheckPrefix(get, ""), "app needs the right to read all names"},
		{app.CheckRange(get, "", "b"), `app needs the right to read all names from "" to "b"`},
		{app.CheckRange(get, "a", afterAll), `app needs the right to read all names from "a" to "\x00"`},
	} {
		if c.want == "" && c.err == nil {
			continue
		}
		if fmt.Sprint(c.err) != c.want || !errors.Is(c.err, backend.ErrForbidden) {
			t.Errorf("case %d: got %v, want %q", i, c.err, c.want)
		}
	}
	for i, err := range []error{
		ops.Check("new"), ops.CheckAs("login", "new"), ops.CheckPrefix("new", ""),
		ops.CheckCommand(&api.Command{Op: api.OpTakeover}),
	} {
		if !errors.Is(err, backend.ErrUnsupported) {
			t.Errorf("unlisted action %d: %v", i, err)
		}
	}
	for who, want := range map[*Caller]bool{anyone: true, ops: false} {
		denied, _ := errors.AsType[*Denied](who.Check("open"))
		if denied.Unknown() != want || strings.HasSuffix(denied.Error(), WhoAreYou) != want {
			t.Errorf("%v: anonymous: %t", denied, denied.Unknown())
		}
	}
}

func TestPredicates(t *testing.T) {
	app, _, anyone, stranger := sampleCallers(t)
	assert.True(t, anyone.Known())
	assert.False(t, stranger.Known())
	assert.True(t, app.MayDo("acquire", "app/x"))
	assert.False(t, app.MayDo("acquire", "x"))
	assert.False(t, app.MayDo("new", "app/x"))
	assert.True(t, app.Owns("app"))
	assert.False(t, app.Owns("ops"))
	assert.False(t, anyone.Owns(""))
	assert.True(t, openAuthorizer(t, "").Caller("test", nil, nil).Owns("app"))
	assert.False(t, openAuthorizer(t, "").Anonymous("test").Owns("app"), "it has no rights")
}

// Every acquire is checked, so an allowed one must not allocate, however many names it has.
func TestCheckCommandDoesNotAllocate(t *testing.T) {
	app, _, _, _ := sampleCallers(t)
	c := api.Command{Op: api.OpAcquire, Specs: slices.Repeat([]api.LockSpec{{Name: "app/x"}}, 8)}
	if n := testing.AllocsPerRun(10, func() { _ = app.CheckCommand(&c) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// Deadlock cycles and wait chains reveal only the locks that the client may read.
func TestRedact(t *testing.T) {
	app, _, _, _ := sampleCallers(t)
	links := []api.Link{{Name: "app/x", Has: api.Shared}, {Name: "secret", Blocker: api.Party{Owner: "o"}, Waits: true}}
	want := []api.Link{links[0], {Waits: true}}
	deadlock := api.Deadlocked(links, api.NoSpec)
	if got, want := app.Redact(deadlock), api.Deadlocked(want, api.NoSpec); got != want {
		t.Errorf("got %+v; want %+v", got, want)
	}
	other := api.KeyspaceResult(deadlock.Raw().Body)
	if got := app.Redact(other); got != other {
		t.Errorf("got %+v; want the unchanged %+v", got, other)
	}
	app.RedactLocks([]api.LockView{{WaitChain: links}})
	if !reflect.DeepEqual(links, want) {
		t.Errorf("wait chain: %+v", links)
	}
}
