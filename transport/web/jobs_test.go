package web

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/test/kit/accesstest"
	"github.com/lockd-io/lockd/test/kit/servingtest"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/serving/jsondoc"
	"github.com/lockd-io/lockd/transport/serving/service"
)

// serverWithJobs returns a server with four jobs, of which app/z and other/z have failed. The auth
// token ops can read every name, and app those in app/.
func serverWithJobs(t *testing.T) *testServer {
	b := newBackend(t)
	client, err := lockapi.New(b.Another(), lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(context.Background()) })
	failure := errors.New("disk full\xff")
	for name, result := range map[string]error{"app/a": nil, "app/z": failure, "other/a": nil, "other/z": failure} {
		spec := job.Spec{Schedule: "@yearly", Window: 400 * 24 * time.Hour}
		grant, err := client.Job(name, spec).WithLocks(lockapi.Exclusive("secret")).Start(t.Context(), lockapi.StartOptions{})
		require.NoError(t, err)
		require.NoError(t, grant.Finish(t.Context(), job.EndOf(result)))
	}
	const identity = "- {name: %s, auth-tokens: [%s], rules: [{prefix: %q, rights: [read]}]}\n"
	authorizer := accesstest.Open(t, "identities:\n"+
		fmt.Sprintf(identity, "ops", access.HashAuthToken("ops"), "")+
		fmt.Sprintf(identity, "app", access.HashAuthToken("app"), "app/"))
	svc, err := service.New(b, service.Options{Node: servingtest.FuncsOf(b), Authorizer: authorizer})
	require.NoError(t, err)
	s, err := New(&host.Host{Service: svc}, Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = closeServer(context.Background(), s) })
	return &testServer{Server: s, t: t}
}

func readAs[T any](ts *testServer, token, target string) (got T) {
	ts.t.Helper()
	body := encode(ts.expect(200, "", "GET", target, "", "Authorization: Bearer "+token))
	require.NoError(ts.t, json.Unmarshal(body, &got))
	return got
}

func TestListJobs(t *testing.T) {
	ts := serverWithJobs(t)
	for _, c := range []struct{ token, query, want string }{
		{"ops", "", "app/z(secret) other/z(secret) app/a(secret) other/a(secret) 2 of 4, more false"},
		{"ops", "limit=1", "app/z(secret) 2 of 4, more true"},
		{"ops", "limit=2&offset=1", "other/z(secret) app/a(secret) 2 of 4, more true"},
		{"ops", "limit=2&offset=2", "app/a(secret) other/a(secret) 2 of 4, more false"},
		{"ops", "offset=9223372036854775807", "2 of 4, more false"},
		{"ops", "prefix=other/&stale=true", "other/z(secret) other/a(secret) 1 of 2, more false"},
		{"app", "", "app/z() app/a() 1 of 2, more false"},
		{"app", "prefix=other/", "0 of 0, more false"},
	} {
		page := readAs[struct {
			Jobs          []jsondoc.Job
			More          bool
			Total         int
			NeedAttention int `json:"need_attention"`
		}](ts, c.token, "/v1/jobs?"+c.query)
		got := ""
		for _, j := range page.Jobs {
			got += fmt.Sprintf("%s(%s) ", j.Name, j.Lock)
			if j.Runs != nil || j.LastFailure != nil && j.LastFailure.Output != "" {
				t.Errorf("a list has runs or output: %+v", j)
			}
		}
		got += fmt.Sprintf("%d of %d, more %t", page.NeedAttention, page.Total, page.More)
		if got != c.want {
			t.Errorf("%s reads ?%s:\n got %s\nwant %s", c.token, c.query, got, c.want)
		}
	}
	ts.expect(401, "unauthenticated", "GET", "/v1/jobs", "")
	for _, query := range []string{"offset=-1", "limit=1001", "after=a"} {
		ts.expect(400, "invalid", "GET", "/v1/jobs?"+query, "", "Authorization: Bearer ops")
	}
}

func TestShowJob(t *testing.T) {
	ts := serverWithJobs(t)
	for token, lock := range map[string]string{"ops": "secret", "app": ""} {
		j := readAs[jsondoc.Job](ts, token, "/v1/jobs/app%2Fz")
		if j.State != job.StateFailed || j.Lock != lock || len(j.Runs) != 1 || j.Runs[0].Output != "disk full\uFFFD" {
			t.Errorf("%s reads %+v", token, j)
		}
	}
	const app, ops = "Authorization: Bearer app", "Authorization: Bearer ops"
	ts.expect(403, "forbidden", "GET", "/v1/jobs/other%2Fz", "", app)
	ts.expect(403, "forbidden", "GET", "/v1/jobs/other%2Fnone", "", app)
	ts.expect(404, "no_job", "GET", "/v1/jobs/app%2Fnone", "", app)
	ts.expect(404, "no_such_path", "GET", "/v1/jobs/", "", ops)
	ts.expect(400, "invalid", "GET", "/v1/jobs/%00", "", ops)
	if said := ts.expect(404, "no_such_path", "GET", "/v1/jobs/app/z", "", app); !strings.HasSuffix(
		said["error"].(string), "/v1/jobs/app%2Fz") {
		t.Errorf("got %v; want the escaped path", said)
	}
}

// An inspected backend responds to queries with a function.
type inspected struct {
	fakeNode
	inspect func(backend.Query) (backend.View, error)
}

func (n *inspected) Inspect(_ context.Context, q backend.Query) (backend.View, error) {
	return n.inspect(q)
}

func TestJobsAreUnavailable(t *testing.T) {
	n := new(inspected)
	s, err := newServer(n, fixture{})
	require.NoError(t, err)
	for _, path := range []string{"/v1/jobs", "/v1/jobs/x"} {
		n.inspect = func(backend.Query) (backend.View, error) { return backend.View{}, backend.ErrUnsupported }
		w := get(s.Handler(), path)
		if w.Code != http.StatusNotImplemented {
			t.Errorf("%s without jobs: %d %s, want 501", path, w.Code, w.Body)
		}
		n.inspect = func(q backend.Query) (backend.View, error) {
			if !q.Stale {
				return backend.View{}, backend.ErrUnavailable
			}
			return backend.View{Jobs: []api.JobView{{Job: &api.Job{Name: "x"}}}}, nil
		}
		for query, want := range map[string]int{"": http.StatusServiceUnavailable, "?stale=true": http.StatusOK} {
			if w := get(s.Handler(), path+query); w.Code != want {
				t.Errorf("%s%s without a leader: %d %s", path, query, w.Code, w.Body)
			}
		}
	}
}
