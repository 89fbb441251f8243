package fleet

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/plumbing/operator"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/dial"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

func mounted(r *testReplica) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("/debug/lockd/", r.Handler())
	return mux
}

// send sends a request from another host, without TLS or credentials.
func send(t *testing.T, r *testReplica, method, path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	mounted(r).ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), method, "/debug/lockd/"+path, nil))
	return response
}

// awaitPage reads the dashboard's stream until a page is accepted.
func (f *testFleet) awaitPage(r *testReplica, accept func(*overview.Page) bool) {
	f.t.Helper()
	listener, err := f.host.Listen(f.host.Address())
	require.NoError(f.t, err)
	server := httptest.Server{Listener: listener, Config: &http.Server{Handler: mounted(r)}}
	server.Start()
	defer server.Close()
	request, err := http.NewRequestWithContext(f.context(), http.MethodGet, server.URL+"/debug/lockd/v1/overview", nil)
	require.NoError(f.t, err)
	request.Header.Set("Accept", "text/event-stream")
	response, err := (&http.Transport{DialContext: f.dialHTTP}).RoundTrip(request)
	require.NoError(f.t, err)
	defer response.Body.Close()
	lines := bufio.NewScanner(response.Body)
	for lines.Scan() {
		if data, found := strings.CutPrefix(lines.Text(), "data: "); found {
			var page overview.Page
			require.NoError(f.t, json.Unmarshal([]byte(data), &page))
			require.False(f.t, page.May.Transfer, "the page offers an action")
			if accept(&page) {
				return
			}
		}
	}
	f.t.Fatalf("%s: the stream ended: %s: %v", r.ID(), response.Status, lines.Err())
}

// A server's handler and a replica's respond alike, wherever they are mounted.
func TestHandlersMountAlike(t *testing.T) {
	replica, err := Open(t.Context(), Config{Alone: true, PublicHandler: true})
	require.NoError(t, err)
	defer replica.Close(t.Context())
	fixed, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: t.TempDir(), Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond,
		},
		Key: []byte(testKey), PublicHandler: true,
	})
	require.NoError(t, err)
	defer fixed.Abort()
	kit.WaitFor(t, "both nodes", func() bool {
		return errors.Join(replica.Ready(), replica.Health(), fixed.Ready()) == nil
	})
	for name, handler := range map[string]http.Handler{"replica": replica.Handler(), "server": fixed.Handler()} {
		mux := http.NewServeMux()
		mux.Handle("/", handler)
		mux.Handle("/debug/lockd/", handler)
		mux.Handle("/stripped/", http.StripPrefix("/stripped", handler))
		mux.Handle("localhost/host/", handler)
		for _, mount := range []string{"/", "/debug/lockd/", "/stripped/", "/host/"} {
			status := func(method, path string) int {
				response := httptest.NewRecorder()
				mux.ServeHTTP(response, httptest.NewRequest(method, "http://localhost"+mount+path, nil))
				return response.Code
			}
			for _, path := range []string{"readyz", "healthz", "metrics", "ui", "v1/locks"} {
				assert.Equal(t, http.StatusOK, status(http.MethodGet, path), "%s: %s%s", name, mount, path)
			}
			assert.Equal(t, http.StatusForbidden, status(http.MethodGet, "v1/stream"), "%s: %s", name, mount)
			assert.Equal(t, http.StatusForbidden, status(http.MethodPost, "v1/locks/x/revoke"), "%s: %s", name, mount)
		}
	}
}

// Every replica shows the fleet and its locks, even one without a log.
func TestHandlerInEveryRole(t *testing.T) { bubble.Test(t, testHandlerInEveryRole) }

func testHandlerInEveryRole(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.Zone = "east" })
	all := f.start(6)
	voter := f.awaitShape(all, 3, 2)[0]
	spare := all[slices.IndexFunc(all, func(r *testReplica) bool { return r.status().Fleet.Spare })]
	f.hold(voter, "invoice")
	for _, r := range []*testReplica{voter, spare} {
		for path, want := range map[string]string{
			"readyz": "ready", "metrics": "lockd_findings", "ui": "<html", "ui/nodes.js": "Standby",
			"v1/locks?prefix=inv": "invoice", "v1/jobs": `"jobs"`, "v1/findings": `"findings"`,
		} {
			kit.WaitFor(t, r.ID()+" to serve "+path, func() bool {
				got := send(t, r, http.MethodGet, path)
				return got.Code == http.StatusOK && strings.Contains(got.Body.String(), want)
			})
		}
		for _, path := range []string{"v1/fleet/recover", "v1/locks/invoice/revoke"} {
			require.Equal(t, http.StatusForbidden, send(t, r, http.MethodPost, path).Code, path+" is allowed")
		}
		f.awaitPage(r, func(p *overview.Page) bool {
			fleet := p.Cluster.Fleet
			return p.Totals.Held == 1 && fleet.Spares == 1 && fleet.Tolerates == 1 && p.Nodes[0].Zone == "east"
		})
	}
	f.requireNeedsKey(spare)
	f.requireManaged(spare)

	f.crash(without(all, spare)...)
	kit.WaitFor(t, "the spare to report the quorum loss", func() bool {
		return strings.Contains(send(t, spare, http.MethodGet, "v1/findings").Body.String(), "lockd fleet recover")
	})
	require.Equal(t, http.StatusServiceUnavailable, send(t, spare, http.MethodGet, "v1/locks").Code,
		"a replica without a log lists no locks instead of failing")
}

func TestHandlerUnderAHostName(t *testing.T) { bubble.Test(t, testHandlerUnderAHostName) }

func testHandlerUnderAHostName(t *testing.T) {
	f := newTestFleet(t, func(c *Config) { c.ExternalURLs = []string{"https://billing.example.com"} })
	handler := mounted(f.start(1)[0])
	for host, want := range map[string]int{"billing": http.StatusOK, "other": http.StatusMisdirectedRequest} {
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/debug/lockd/ui", nil)
		request.Host = host + ".example.com"
		request.Header.Set("Sec-Fetch-Mode", "navigate")
		request.Header.Set("User-Agent", "Mozilla/5.0")
		response := httptest.NewRecorder()
		handler.ServeHTTP(response, request)
		require.Equal(t, want, response.Code, host+": "+response.Result().Status)
	}
}

// requireNeedsKey checks that a spare's own port relays only for clients that have the fleet's key.
func (f *testFleet) requireNeedsKey(spare *testReplica) {
	own, err := certs.Fleet{Key: []byte(testKey)}.Client("operator")
	require.NoError(f.t, err)
	web, err := operator.Open([]string{spare.config.Listen}, remote.Options{Credentials: own, Dial: f.host.Dial})
	require.NoError(f.t, err)
	defer web.Close()
	response, err := web.Get(f.context(), spare.config.Listen, "/v1/locks", http.Header{})
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	require.Equal(f.t, http.StatusOK, response.StatusCode, "with the key: "+response.Status)

	anonymous := own.Call("localhost")
	anonymous.GetClientCertificate = nil
	anonymous.NextProtos = []string{pki.ProtocolHTTP}
	transport := &http.Transport{DialContext: f.dialHTTP, TLSClientConfig: anonymous, DisableKeepAlives: true}
	url := "https://" + spare.config.Listen + "/v1/locks"
	request, err := http.NewRequestWithContext(f.context(), http.MethodGet, url, nil)
	require.NoError(f.t, err)
	response, err = transport.RoundTrip(request)
	require.NoError(f.t, err)
	require.NoError(f.t, response.Body.Close())
	require.Equal(f.t, http.StatusUnauthorized, response.StatusCode, "without the key: "+response.Status)
}

// requireManaged checks that an operator who knows only a spare's address can act. The spare itself
// cannot, and says so at once.
func (f *testFleet) requireManaged(spare *testReplica) {
	own, err := certs.Fleet{Key: []byte(testKey)}.Client("operator")
	require.NoError(f.t, err)
	open := func(connect dial.Func) *operator.Client {
		nodes, err := operator.Open([]string{spare.config.Listen}, remote.Options{Credentials: own, Dial: connect})
		require.NoError(f.t, err)
		f.t.Cleanup(nodes.Close)
		return nodes
	}
	nodes := open(f.host.Dial)
	held, _, err := nodes.Hold(f.context(), admin.HoldRequest{Name: "deploy", By: admin.Person{Key: "key"}})
	require.True(f.t, held, fmt.Sprint("want the hold: ", err))
	ended, err := nodes.ForceRelease(f.context(), "deploy", 0, 0)
	require.Equal(f.t, 1, ended.Grants, fmt.Sprint("want the hold to be revoked: ", err))
	require.NoError(f.t, nodes.SaveSnapshot(f.context(), io.Discard))

	onlySpare := open(func(ctx context.Context, _ string) (net.Conn, error) {
		return f.host.Dial(ctx, spare.config.Listen)
	})
	err = onlySpare.SaveSnapshot(f.context(), io.Discard)
	require.ErrorContains(f.t, err, "use a member", "want a member's address")

	restricted, err := remote.Open([]string{spare.config.Listen},
		remote.Options{Credentials: own, Dial: f.host.Dial, EndpointsOnly: true})
	require.NoError(f.t, err)
	defer restricted.Close()
	require.NoError(f.t, restricted.Reach(f.context()))
	require.ErrorContains(f.t, restricted.Diagnose(), "is a spare, which has no log")
}
