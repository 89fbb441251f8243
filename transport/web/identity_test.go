package web

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session/pending"
)

// The lines of a client that does not wait for opened arrive again after it has closed its session.
func TestStreamDoesNotReviveASession(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA, "ok")
	c.send(`{"op":"close","id":2}`)
	c.expect(`{"event":"ended"}`)
	c = dialStream(t, address)
	c.send(openLine(1, "") + "\n" + `{"id":1,"mark":1,` + waitForA + `}`)
	first := c.expect(`{}`)
	c.check(first["event"] == "ended", "the delayed open got %v", first)
}

func TestKeyDoesNotReviveASession(t *testing.T) {
	ts := newTestServer(t, newBackend(t))
	headers := []string{headerSecret + ": " + strings.Repeat("1", 64), headerKey + ": key"}
	opened := ts.expect(200, "", "POST", "/v1/sessions", "", headers...)
	ts.expect(200, "", "DELETE", fmt.Sprint("/v1/sessions/", opened["session"]), "", headers...)
	ts.expect(404, codeNoSession, "POST", "/v1/sessions", "", headers...)
}

// Two copies of a process have the same id in flight at one node.
func TestStreamEndsForACopyInFlight(t *testing.T) {
	b := &alteredBackend{Backend: newBackend(t)}
	_, address := serveStreams(t, b)
	c, _ := openStreamAs(t, address, 1, "")
	collide := func(*api.Result) error { return pending.ErrKeyReused }
	b.alter.Store(&collide)
	c.send(`{"id":1,"mark":1,` + waitForA + `}`)
	first := c.expect(`{}`)
	c.check(first["event"] == "ended" && first["status"] == "seq_reused", "the copy got %v", first)
}

// A restoredBackend is the cluster "new", which has replaced the cluster "lost".
type restoredBackend struct{ backend.Backend }

func (restoredBackend) Status(context.Context) (admin.Status, error) {
	return admin.Status{ClusterID: "new", Predecessors: []string{"lost"}}, nil
}

func TestNodeChecksTheCluster(t *testing.T) {
	s, address := serveStreams(t, restoredBackend{newBackend(t)})
	for fields, want := range map[string]string{
		`,"cluster":"lost"`:                 `{"event":"opened","cluster":"new"}`,
		`,"cluster":"lost","session":"99"`:  `{"event":"ended"}`,
		`,"cluster":"other"`:                `{"event":"error","status":"wrong_cluster"}`,
		`,"cluster":"other","session":"99"`: `{"event":"error","status":"wrong_cluster"}`,
	} {
		c := dialStream(t, address)
		c.send(openLine(1, fields))
		c.expect(want)
	}
	ts := &testServer{Server: s, t: t}
	ts.expect(421, codeWrongCluster, "POST", "/v1/sessions", "", headerCluster+": other")
	ts.expect(200, "", "POST", "/v1/sessions", "", headerCluster+": new")
}
