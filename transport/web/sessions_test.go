package web

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// A testSession is an open HTTP session.
type testSession struct {
	*testServer
	id, secret string
}

func (ts *testServer) open() testSession {
	opened := ts.expect(200, "", "POST", "/v1/sessions", `{"ttl_ms":60000}`)
	return testSession{ts, opened["session"].(string), "Lockd-Session-Secret: " + opened["secret"].(string)}
}

func (s testSession) acquire(name, fields string) document {
	s.t.Helper()
	return s.expect(200, "", "POST", "/v1/locks/"+name+"/acquire", fmt.Sprintf(`{"session":%q,%s}`, s.id, fields), s.secret)
}

// renew starts a renewal, and returns once that has ended or waits.
func (s testSession) renew(body string) <-chan document {
	done := make(chan document, 1)
	go func() {
		_, response := s.send("POST", "/v1/sessions/"+s.id+"/renew", body, s.secret)
		done <- response
	}()
	synctest.Wait()
	return done
}

// A holder learns from its renewals that its lock is wanted, until it acknowledges that.
func TestNotify(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBackend(t)
		ts, other := newTestServer(t, b), newTestServer(t, b.Another())
		s := ts.open()
		ts.expect(400, "invalid", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000,"notify":true}`)
		held := s.acquire("x", `"notify":true`)
		ts.expect(400, "invalid", "POST", "/v1/locks/x/acquire",
			fmt.Sprintf(`{"session":%q,"converts":%q,"notify":true}`, s.id, held["grant"]), s.secret)

		waiting := s.renew(`{"wait_ms":20000}`)
		other.expect(409, "busy", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000}`)
		synctest.Wait()
		if len(waiting) > 0 {
			t.Fatalf("after a failed try: %v", <-waiting)
		}
		other.expect(409, "timeout", "POST", "/v1/locks/x/acquire", `{"max_hold_ms":1000,"wait_ms":10}`)
		want := fmt.Sprintf("[map[grant:%s token:%s]]", held["grant"], held["token"])
		for _, renewal := range []<-chan document{waiting, s.renew(`{"wait_ms":20000}`)} {
			if len(renewal) == 0 {
				t.Fatal("the renewal still waits")
			}
			if got := <-renewal; fmt.Sprint(got["wanted"]) != want || got["seen"] != "1" {
				t.Errorf("%v, not %s", got, want)
			}
		}
		if h := ts.show("x").Holders[0]; !h.Listens || !h.Wanted {
			t.Errorf("got %+v; want a wanted holder that listens", h)
		}
		began := time.Now()
		if got := <-s.renew(`{"seen":"1","wait_ms":20000}`); fmt.Sprint(got["wanted"]) != "[]" ||
			time.Since(began) != 20*time.Second {
			t.Errorf("after %v: %v", time.Since(began), got)
		}
	})
}

// A loss, the session's end and the server's shutdown also end a renewal's wait.
func TestWaitingRenewalEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTestServer(t, newBackend(t))
		s, began := ts.open(), time.Now()
		s.acquire("x", `"max_hold_ms":1000`)
		if got := <-s.renew(`{"wait_ms":20000}`); len(got["lost"].([]any)) != 1 {
			t.Errorf("after a loss: %v", got)
		}
		waiting := s.renew(`{"seen":"1","wait_ms":20000}`)
		ts.expect(200, "", "DELETE", "/v1/sessions/"+s.id, "", s.secret)
		if got := <-waiting; got["code"] != codeNoSession {
			t.Errorf("after the session's end: %v", got)
		}
		waiting = ts.open().renew(`{"wait_ms":20000}`)
		require.NoError(t, ts.Shutdown(t.Context()))
		if got := <-waiting; got["seen"] != "0" || time.Since(began) >= 20*time.Second {
			t.Errorf("after the shutdown, at %v: %v", time.Since(began), got)
		}
	})
}

func TestAsk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ts := newTestServer(t, newBackend(t))
		if got := ts.expect(200, "", "POST", "/v1/locks/x/ask", ""); got["holder_count"] != 0.0 {
			t.Errorf("a free lock: %v", got)
		}
		listens, ignores := ts.open(), ts.open()
		listens.acquire("x", `"mode":"shared","notify":true`)
		ignores.acquire("x", `"mode":"shared"`)
		got := ts.expect(200, "", "POST", "/v1/locks/x/ask", "{}")
		for list, s := range map[string]testSession{"asked": listens, "not_listening": ignores} {
			if all := got[list].([]any); len(all) != 1 || all[0].(map[string]any)["session"] != s.id {
				t.Errorf("%s: got %v; want only the session", list, all)
			}
			if wanted := (<-s.renew(""))["wanted"].([]any); (len(wanted) == 1) != (s == listens) {
				t.Errorf("%s: wanted: %v", list, wanted)
			}
		}
		if l := ts.show("x"); l.HolderCount != 2 || l.WaiterCount != 0 {
			t.Errorf("got %+v; want two holders and no waiter", l)
		}
	})
}
