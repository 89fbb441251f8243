package web

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/coder/websocket"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// serveStreams serves b on a loopback port until the test ends.
func serveStreams(t *testing.T, b backend.Backend, prepare ...func(*Server)) (s *Server, address string) {
	t.Helper()
	s, err := newServer(b, fixture{})
	require.NoError(t, err)
	for _, f := range prepare {
		f(s)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		require.NoError(t, closeServer(context.Background(), s))
		require.NoError(t, <-served)
	})
	return s, l.Addr().String()
}

// A streamClient sends raw lines.
type streamClient struct {
	t      *testing.T
	header http.Header // of the upgrade's response
	ws     *websocket.Conn
	in     *bufio.Reader
	early  []document // read, but not yet expected
}

func dialStream(t *testing.T, address string) *streamClient {
	t.Helper()
	return dialStreamWith(t, address, nil)
}

func dialStreamWith(t *testing.T, address string, o *websocket.DialOptions) *streamClient {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), kit.WaitTimeout)
	t.Cleanup(cancel)
	ws, r, err := websocket.Dial(ctx, "ws://"+address+"/v1/stream", o)
	require.NoError(t, err)
	t.Cleanup(func() { _ = ws.CloseNow() })
	in := bufio.NewReader(websocket.NetConn(ctx, ws, websocket.MessageText))
	return &streamClient{t: t, header: r.Header, ws: ws, in: in}
}

// openLine opens a session whose secret repeats a digit.
func openLine(digit int, more string) string {
	return fmt.Sprintf(`{"op":"open","secret":%q,"ttl_ms":600000%s}`, strings.Repeat(fmt.Sprint(digit), 64), more)
}

func openStreamAs(t *testing.T, address string, digit int, more string) (c *streamClient, session string) {
	t.Helper()
	c = dialStream(t, address)
	c.send(openLine(digit, more))
	return c, c.expect(`{"event":"opened"}`)["session"].(string)
}

func (c *streamClient) send(line string) {
	c.t.Helper()
	require.NoError(c.t, c.ws.Write(c.t.Context(), websocket.MessageText, []byte(line)))
}

func (c *streamClient) check(ok bool, format string, args ...any) {
	c.t.Helper()
	if !ok {
		c.t.Fatalf(format, args...)
	}
}

// expect returns the first message that has the fields of want. It keeps the others.
func (c *streamClient) expect(want string) document {
	c.t.Helper()
	var fields document
	require.NoError(c.t, json.Unmarshal([]byte(want), &fields))
	for i := 0; ; i++ {
		if i == len(c.early) {
			line, err := c.in.ReadBytes('\n')
			if err != nil {
				c.t.Fatalf("%v while waiting for %s, after %v", err, want, c.early)
			}
			c.early = append(c.early, nil)
			require.NoError(c.t, json.Unmarshal(line, &c.early[i]))
		}
		m, matches := c.early[i], true
		for name, value := range fields {
			matches = matches && fmt.Sprint(m[name]) == fmt.Sprint(value)
		}
		if matches {
			c.early = append(c.early[:i], c.early[i+1:]...)
			return m
		}
	}
}

// call sends request id with the given fields, and returns its response, which must have status.
func (c *streamClient) call(id int, fields, status string) document {
	c.t.Helper()
	c.send(fmt.Sprintf(`{"id":%d,"mark":1,%s}`, id, fields))
	m := c.expect(fmt.Sprintf(`{"id":%d,"event":null}`, id))
	c.check(m["status"] == status, "%.200s: got %v, want %s", fields, m, status)
	return m
}

const waitForA = `"op":"acquire","locks":[{"name":"a"}],"wait_ms":-1`

func releaseOf(grant document) string {
	return fmt.Sprintf(`"op":"release","grant":%q`, grant["grant"])
}

func TestStreamHandsOver(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, `,"label":"worker"`)
	first := c.call(1, `"op":"acquire","locks":[{"name":"a"},{"name":"b/% ","permits":1,"limit":2}],"max_hold_ms":60000`, "ok")
	left := first["until_ms"].(float64) - first["at_ms"].(float64)
	c.check(len(first["tokens"].([]any)) == 2 && left == 59999, "the grant is %v", first)
	c.call(2, `"op":"acquire","locks":[{"name":"a"}]`, "busy") // the session's acquires do not re-enter
	c.call(3, waitForA, "queued")
	lock := fmt.Sprint(c.call(4, `"op":"inspect","name":"a"`, "ok")["lock"])
	c.check(strings.Contains(lock, "label:worker") && strings.Contains(lock, "waiter_count:1"), "%s", lock)
	longer := c.call(5, fmt.Sprintf(`"op":"extend","grant":%q,"max_hold_ms":90000`, first["grant"]), "ok")
	c.check(longer["until_ms"].(float64) > first["until_ms"].(float64) && longer["tokens"] == nil, "%v", longer)
	c.call(6, releaseOf(first), "ok")
	second := c.expect(`{"event":"done","seen":1,"id":3,"status":"ok","at_ms":null}`)
	c.call(7, releaseOf(first), "not_held")
	c.call(8, fmt.Sprintf(`%s,"within":[%q]`, waitForA, second["grant"]), "deadlock")
	c.call(9, `"op":"abandon","target":3`, "ok")
	c.call(10, `"op":"acquire","locks":[{"name":"a"}],"owner":"me"`, "ok")
	again := c.call(11, `"op":"acquire","locks":[{"name":"a"}],"owner":"me"`, "ok")
	c.check(again["count"] == 2.0, "the second grant of an owner is %v", again)
	c.send(`{"op":"close","id":12}`)
	c.expect(`{"event":"ended"}`)
}

func TestStreamRetriesOnAnotherConnection(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, session := openStreamAs(t, address, 1, "")
	first := c.call(1, waitForA, "ok")
	c.call(2, waitForA, "queued")
	c.call(3, releaseOf(first), "ok")
	require.NoError(t, c.ws.CloseNow())

	c, same := openStreamAs(t, address, 1, "") // as if opened had been lost
	c.check(same == session, "a retry opened session %s next to %s", same, session)
	again := c.call(1, waitForA, "ok")
	c.check(fmt.Sprint(again) == fmt.Sprint(first), "a retry got %v after %v", again, first)
	c.expect(`{"event":"done","seen":1,"id":2,"status":"ok"}`)

	c, _ = openStreamAs(t, address, 1, fmt.Sprintf(`,"session":%q,"seen":1`, session))
	c.call(4, `"op":"renew"`, "ok")
	c.check(len(c.early) == 0, "acknowledged events were sent again: %v", c.early)

	for _, id := range []string{session, "99"} { // a wrong secret looks like an unknown session
		c = dialStream(t, address)
		c.send(openLine(2, fmt.Sprintf(`,"session":%q`, id)) + "\n" + `{"op":"close","id":5}`)
		c.expect(`{"event":"ended","status":"no_session"}`)
	}
	c, _ = openStreamAs(t, address, 1, fmt.Sprintf(`,"session":%q`, session))
	c.call(6, `"op":"acquire","locks":[{"name":"a"}]`, "busy")
}

// One renewal resends only some events. The client must get all of them, in order.
func TestStreamCatchesUp(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	writer, _ := openStreamAs(t, address, 1, "")
	held := writer.call(1, waitForA, "ok")
	c, session := openStreamAs(t, address, 2, "")
	const waits = 2*fsm.EventsResentMax + 10
	for id := 1; id <= waits; id++ {
		c.call(id, `"op":"acquire","locks":[{"name":"a","mode":"shared"}],"wait_ms":-1`, "queued")
	}
	writer.call(2, releaseOf(held), "ok")
	c, _ = openStreamAs(t, address, 2, fmt.Sprintf(`,"session":%q`, session))
	id := waits + 1
	c.send(fmt.Sprintf(`{"op":"renew","id":%d}`, id))
	for seen := 0; seen < waits; {
		switch m := c.expect(`{}`); m["event"] {
		case "done":
			seen++
			c.check(m["seen"] == float64(seen), "event %v came in place %d", m["seen"], seen)
		case "behind":
			id++
			c.send(fmt.Sprintf(`{"op":"renew","id":%d,"seen":%d}`, id, seen))
		}
	}
}

func TestStreamReportsLoss(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	grant := c.call(1, `"op":"acquire","locks":[{"name":"a"}],"max_hold_ms":1`, "ok")
	c.expect(fmt.Sprintf(`{"event":"lost","seen":1,"status":"max_hold","grant":%q}`, grant["grant"]))
}

// A client revives its grants only once it has handled that event.
func TestRenewalNamesLastEvent(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.check(c.call(1, `"op":"renew"`, "ok")["last_event"] == 0.0, "a session without events must say so")
	c.call(2, `"op":"acquire","locks":[{"name":"a"}],"max_hold_ms":1`, "ok")
	c.expect(`{"event":"lost","seen":1}`)
	c.check(c.call(3, `"op":"renew","seen":1`, "ok")["last_event"] == 1.0, "the renewal does not name the loss")
}

func TestStreamRejectsRequests(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	const acquire = `"op":"acquire","locks":[{"name":"a"}],`
	for i, bad := range []struct{ fields, says string }{
		{`"op":"acquire"`, "64"},
		{`"op":"acquire","locks":"a"`, "locks must be a list"},
		{`"op":"acquire","locks":[{"name":""}]`, "512"},
		{`"op":"acquire","locks":[{"name":"a","permits":"1"}]`, "field permits must be a whole number"},
		{`"op":"acquire","locks":[{"name":"a"},{"name":"a"}]`, "64"},
		{"\"op\":\"acquire\",\"locks\":[{\"name\":\"\xff\"}]", "UTF-8"},
		{acquire + `"wait_ms":-2`, "wait_ms"},
		{acquire + `"max_hold_ms":-1`, "max hold"},
		{acquire + `"owner":"~1.1"`, "must not begin"},
		{acquire + `"min_hold_ms":-1`, "min hold"},
		{acquire + `"min_hold_ms":2,"max_hold_ms":1`, "min hold"},
		{acquire + `"owner":"o","who":"anna"`, "with owner"},
		{acquire + `"owner":"o","why":"fix"`, "with owner"},
		{acquire + `"who":"\u0000"`, "NUL"},
		{acquire + `"why":"\u0000"`, "NUL"},
		{`"op":"release","grant":"1","void":1`, "true or false"},
		{`"op":"store","grant":"1","value":"v"`, "512"},
		{`"op":"store","grant":"1","name":"a","value":"v","value_base64":"dg=="`, "not both"},
		{`"op":"store","grant":"1","name":"a","value_base64":"?"`, "base64"},
		{`"op":"store","grant":"1","name":"a","value":"` + strings.Repeat("v", api.StoredSizeMax+1) + `"`, "value"},
		{acquire + `"within":["x"]`, "within"},
		{`"op":"release","grant":7`, "session and grant must be decimal strings"},
		{`"op":"inspect"`, "512"},
		{`"op":"inspect","name":"` + strings.Repeat("a", 100_000) + `"`, "512"},
	} {
		text := c.call(i+1, bad.fields, "invalid")["error"].(string)
		c.check(strings.Contains(text, bad.says), "%.100s: the error is %q", bad.fields, text)
	}
	c.call(100, waitForA, "ok")
}

func TestStreamEndsOnBadLines(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	for _, lines := range []string{
		`{"op":"renew","id":1}`, `{"op":"open","secret":"12"}`, openLine(0, ""), openLine(1, `,"seen":1`),
		openLine(1, `,"ttl_ms":1`), openLine(1, "") + "\n{}", openLine(1, "") + "\nhello", "",
	} {
		c := dialStream(t, address)
		c.send(lines)
		c.expect(`{"event":"error","status":"invalid"}`)
		require.NoError(t, c.ws.CloseNow())
	}
	kit.WaitFor(t, "all streams have ended", func() bool { return s.service.Usage.Total(usage.Requests) == 0 })
	require.Equal(t, http.StatusUpgradeRequired, get(s.Handler(), "/v1/stream").Code, "no Upgrade header is needed")
}

// An alteredBackend lets a test replace results.
type alteredBackend struct {
	backend.Backend
	alter atomic.Pointer[func(*api.Result) error]
}

func (b *alteredBackend) Do(ctx context.Context, c api.Command) (api.Result, error) {
	r, err := b.Backend.Do(ctx, c)
	if alter := b.alter.Swap(nil); alter != nil {
		err = (*alter)(&r)
	}
	return r, err
}

//fault:stream-rejection-renews
func TestStreamTranslatesFailures(t *testing.T) {
	b := &alteredBackend{Backend: newBackend(t)}
	_, address := serveStreams(t, b)
	c, _ := openStreamAs(t, address, 1, "")
	next := func(alter func(*api.Result) error) { b.alter.Store(&alter) }
	for _, err := range []error{backend.ErrUnknown, backend.ErrUnavailable, backend.Overloaded("commands", 1)} {
		next(func(*api.Result) error { return err })
		m := c.call(1, waitForA, "retry")
		c.check(m["retry_ms"] != nil && m["at_ms"] == nil, "after %v: %v", err, m)
	}
	next(func(r *api.Result) error { r.Status = api.StatusLimit; return nil })
	c.check(c.call(2, `"op":"renew"`, "limit")["at_ms"] == nil, "a rejection extends the lease")
}

// After a rotation, the client's next connection presents the new auth token, so the request must
// not fail. A missing right is final.
func TestStreamEndsWhenItsAuthTokenIsRevoked(t *testing.T) {
	b := &alteredBackend{Backend: newBackend(t)}
	_, address := serveStreams(t, b)
	c, _ := openStreamAs(t, address, 1, "")
	deny := func(d access.Denied) {
		alter := func(*api.Result) error { return &d }
		b.alter.Store(&alter)
	}
	deny(access.Denied{Identity: "app"})
	c.call(1, waitForA, "forbidden")
	deny(access.Denied{BadAuthToken: true})
	c.send(`{"id":2,` + waitForA + `}`)
	m := c.expect(`{"status":"unauthenticated"}`)
	c.check(m["event"] == "error", "the request failed, and the stream continues: %v", m)
}

// An open can outlast the deadline for reading it, for example during an election. The requests
// behind it must still be read.
func TestStreamReadsOnAfterSlowOpen(t *testing.T) {
	b, sockets := &alteredBackend{Backend: newBackend(t)}, make(chan net.Conn, 1)
	_, address := serveStreams(t, b, func(s *Server) {
		s.http.ConnState = func(socket net.Conn, state http.ConnState) {
			if state == http.StateHijacked {
				sockets <- socket
			}
		}
	})
	c := dialStream(t, address)
	expire := func(*api.Result) error { return (<-sockets).SetReadDeadline(time.Unix(1, 0)) }
	b.alter.Store(&expire)
	c.send(openLine(1, ""))
	c.expect(`{"event":"opened"}`)
	c.send(`{"id":1,` + waitForA + "}")
	c.expect(`{"id":1,"status":"ok"}`)
}

func FuzzStreamRequest(f *testing.F) {
	f.Add([]byte(`{"id":1,` + waitForA + `,"within":["1"]}`))
	f.Add([]byte(`{"id":1,` + waitForA + `,"min_hold_ms":5,"who":"a: b","why":"é"}`))
	f.Add([]byte(`{"id":2,"op":"release","grant":"1","void":true}`))
	f.Add([]byte(`{"id":2,"op":"watch","grant":"1"}`))
	f.Add([]byte(`{"id":2,"op":"store","grant":"1","name":"a","value":"v"}`))
	f.Add([]byte(`{"id":2,"op":"store","grant":"1","name":"a","value_base64":"/w=="}`))
	f.Add([]byte(openLine(1, `,"session":"4","seen":2`)))
	f.Fuzz(func(t *testing.T, line []byte) {
		_, _, _ = parseOpen(line)
		var q streamRequest
		if decodeLine(line, &q) != nil {
			return
		}
		if c, err := q.command(7, 1); err == nil && (!c.Op.ClientMaySend() || c.Session != 7 || len(c.Specs) > api.SpecsMax) {
			t.Errorf("%q became %+v", line, c)
		}
	})
}

const tryA = `"op":"acquire","locks":[{"name":"a"}]`

// inspectA returns the lock a.
func (c *streamClient) inspectA(id int) map[string]any {
	c.t.Helper()
	return c.call(id, `"op":"inspect","name":"a"`, "ok")["lock"].(map[string]any)
}

func TestStreamMinHoldNeedsADeliveredGrant(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	const acquire = waitForA + `,"min_hold_ms":3600000`
	c.call(2, releaseOf(c.call(1, acquire, "ok"))+`,"void":true`, "ok")
	c.call(3, acquire, "ok")
	c.call(4, acquire, "queued")
	c.call(5, `"op":"abandon","target":3`, "ok")
	c.expect(`{"event":"done","id":4,"status":"ok"}`)
	c.call(6, `"op":"abandon","target":4`, "ok")
	c.call(8, releaseOf(c.call(7, acquire, "ok")), "ok")
	c.call(9, tryA, "busy")
}

func TestStreamShowsNotes(t *testing.T) {
	long := strings.Repeat("é", 200)
	for note, want := range map[string]string{
		`"who":"anna","why":"fix: now"`: "anna|fix: now|",
		`"who":"anna"`:                  "anna|<nil>|",
		`"why":"fix"`:                   "<nil>|fix|",
		`"why":"` + long + `"`:          "<nil>|" + long[:114] + "…|",
	} {
		_, address := serveStreams(t, newBackend(t))
		c, _ := openStreamAs(t, address, 1, "")
		c.call(1, tryA+","+note, "ok")
		c.call(2, tryA+","+note, "busy")
		h := c.inspectA(3)["holders"].([]any)[0].(map[string]any)
		assert.Equal(t, want, fmt.Sprintf("%v|%v|%v", h["who"], h["why"], h["owner"]))
	}
}

// Two tasks with the same note are two owners: one can wait for the other without a deadlock.
func TestStreamNotesAreNotOwners(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	const acquire = `"op":"acquire","locks":[{"name":%q}],"wait_ms":-1,"who":"anna","why":"fix","within":[%s]`
	a := c.call(1, fmt.Sprintf(acquire, "a", ""), "ok")
	b := c.call(2, fmt.Sprintf(acquire, "b", ""), "ok")
	c.call(3, fmt.Sprintf(acquire, "a", fmt.Sprintf("%q", b["grant"])), "queued")
	text := c.call(4, fmt.Sprintf(acquire, "b", fmt.Sprintf("%q", a["grant"])), "deadlock")["error"].(string)
	c.check(strings.Contains(text, "for anna: fix") && !strings.Contains(text, "~"), "the error is %q", text)
}

func TestStreamReportsWantedOnce(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	watch := func(grant document) string { return fmt.Sprintf(`"op":"watch","grant":%q`, grant["grant"]) }
	first := c.call(1, waitForA, "ok")
	c.call(2, watch(first), "ok")
	c.call(3, waitForA, "queued")
	c.expect(fmt.Sprintf(`{"event":"wanted","seen":1,"grant":%q}`, first["grant"]))
	c.call(4, waitForA, "queued")
	c.call(5, watch(first), "ok")
	c.call(6, releaseOf(first), "ok")
	second := c.expect(`{"event":"done","seen":2,"id":3}`)
	c.call(7, watch(first), "not_held")
	c.call(8, watch(second), "ok") // request 4 already waits
	c.expect(fmt.Sprintf(`{"event":"wanted","seen":3,"grant":%q}`, second["grant"]))
}

func TestStreamStoresValues(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	grant := c.call(1, `"op":"acquire","locks":[{"name":"s","mode":"shared"},{"name":"a"}]`, "ok")
	store := func(fields string) string { return fmt.Sprintf(`"op":"store","grant":%q,%s`, grant["grant"], fields) }
	wantStored := func(id int, field string, want any) {
		t.Helper()
		stored, _ := c.inspectA(id)["stored"].(map[string]any)
		assert.Equal(t, want, stored[field])
	}
	c.call(2, store(`"name":"a","value":"one"`), "ok")
	wantStored(3, "token", grant["tokens"].([]any)[1])
	c.call(4, store(`"name":"a"`), "ok")
	wantStored(5, "token", nil)
	c.call(6, store(`"name":"a","value_base64":"/w=="`), "ok")
	wantStored(7, "value_base64", "/w==")

	c.call(9, `"op":"abandon","target":8`, "ok")
	c.call(10, store(`"name":"a","value":"last"`), "ok")
	c.call(2, store(`"name":"a","value":"one"`), "ok") // a delayed duplicate
	c.call(8, store(`"name":"a","value":"late"`), "abandoned")
	c.call(11, store(`"name":"s","value":"v"`), "mode_conflict")
	c.call(12, store(`"name":"other","value":"v"`), "not_held")
	stranger, _ := openStreamAs(t, address, 2, "")
	stranger.call(1, store(`"name":"a","value":"v"`), "not_held")
	c.call(13, releaseOf(grant), "ok")
	c.call(14, store(`"name":"a","value":"v"`), "not_held")
	wantStored(15, "value", "last")
}

// A candidate gives up one leadership whether or not it gets another.
func TestStreamCampaignsDoNotDeadlock(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	for field, last := range map[string]string{"candidate": "queued", "owner": "deadlock"} {
		id := len(field) * 10
		for i, step := range []struct{ who, name, status string }{
			{"anna", "a", "ok"}, {"ben", "b", "ok"}, {"anna", "b", "queued"}, {"ben", "a", last},
		} {
			c.call(id+i, fmt.Sprintf(`"op":"acquire","wait_ms":-1,"locks":[{"name":%q}],%q:%q`,
				field+step.name, field, field+step.who), step.status)
		}
	}
}

func TestStreamRejectsWhatItDoesNotUnderstand(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	for i, fields := range []string{
		`"op":"later"`,
		waitForA + `,"priority":1`,
		`"op":"acquire","locks":[{"name":"a","priority":1}]`,
		`"op":"store","grant":"1","name":"a","value":"` + strings.Repeat("v", 3*streamLineSizeMax) + `"`,
	} {
		assert.Contains(t, c.call(i+1, fields, "unsupported")["error"], "older than the client")
	}
	c.call(100, waitForA, "ok")
}

func TestLineAfterALongOneIsServed(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	long := `{"op":"renew","id":1,"mark":1}` + strings.Repeat(" ", streamLineSizeMax)
	c.send(long + "\n" + `{"op":"renew","id":2,"mark":1}`)
	c.expect(`{"id":1,"status":"unsupported"}`)
	c.expect(`{"id":2,"status":"ok"}`)
	c.send(`{"value":"` + strings.Repeat("v", 2*streamLineSizeMax) + `","id":3}`)
	c.expect(`{"event":"error","status":"unsupported"}`)
}

func TestUnknownPartsOfAnHTTPRequestSuggestAnUpgrade(t *testing.T) {
	s, _ := serveStreams(t, newBackend(t))
	for _, path := range []string{"/v1/later", "/v1/locks?later=1"} {
		assert.Contains(t, get(s.Handler(), path).Body.String(), "older than the client", path)
	}
	r, _ := http.NewRequest(http.MethodPost, "/", strings.NewReader(`{"later":1}`))
	assert.ErrorContains(t, decode(r, new(sessionRequest)), "older than the client")
}

// A stream's limits bound what is outstanding, not what it has served. A missing reset shows only
// on a connection that lives beyond each of them.
func TestStreamOutlivesItsLimits(t *testing.T) {
	s, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA, "ok")
	id := 1
	for range 2 * streamReadsMax {
		id++
		c.call(id, `"op":"inspect","name":"a"`, "ok")
	}
	const batch = 128
	for seen := 0; seen <= max(streamEventsMax, streamInFlightMax); {
		mark := id + 1
		var lines []string
		for range batch { // each times out, which is an event
			id++
			lines = append(lines, fmt.Sprintf(
				`{"id":%d,"mark":%d,"seen":%d,"op":"acquire","locks":[{"name":"a"}],"wait_ms":1}`, id, mark, seen))
		}
		c.send(strings.Join(lines, "\n"))
		for range 2 * batch {
			m := c.expect(`{}`)
			if m["status"] != "queued" {
				seen++
				c.check(m["event"] == "done" && m["seen"] == float64(seen), "got %v, want event %d", m, seen)
			}
		}
	}
	wantOnlyStreamCharged(t, s)
}

// A copy of a process differs from the original only in its salt.
func TestStreamComparesSalts(t *testing.T) {
	_, address := serveStreams(t, newBackend(t))
	c, _ := openStreamAs(t, address, 1, "")
	c.call(1, waitForA+`,"salt":5`, "ok")
	c.call(1, waitForA+`,"salt":5`, "ok")
	c.send(`{"id":1,"mark":1,"salt":6,` + waitForA + `}`)
	m := c.expect(`{}`)
	c.check(m["event"] == "ended", "the copy got %v", m)
}

// An attachRecorder keeps the latest attach.
type attachRecorder struct {
	backend.Backend
	latest atomic.Pointer[backend.Attachment]
}

func (b *attachRecorder) Attach(ctx context.Context, a backend.Attachment) (<-chan api.Outcome, error) {
	b.latest.Store(&a)
	return b.Backend.Attach(ctx, a)
}

// Both ways to continue a session pass the client's stamp on, so that the cluster notices if its
// disks were rolled back.
func TestStampReachesTheBackend(t *testing.T) {
	b := &attachRecorder{Backend: newBackend(t)}
	_, address := serveStreams(t, b)
	c, session := openStreamAs(t, address, 1, "")
	latest := c.call(1, waitForA, "ok")["stamp"]
	openStreamAs(t, address, 1, fmt.Sprintf(`,"session":%q,"stamp":%q`, session, latest))
	got := fmt.Sprintf("%016x", uint64(b.latest.Load().Observed))
	c.check(got == latest, "the stream presents %s, want %v", got, latest)

	synctest.Test(t, func(t *testing.T) {
		machine := newBackend(t)
		b := &attachRecorder{Backend: machine}
		renewed := <-newTestServerWith(t, machine, b).open().renew(`{"stamp":"0000000000000010"}`)
		require.EqualValues(t, 0x10, b.latest.Load().Observed, fmt.Sprint("a renewal drops the stamp: ", renewed))
	})
}
