package web

import (
	"io"
	"net"
	"reflect"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/access"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

func TestStreamLinesBecomeCommands(t *testing.T) {
	for fields, want := range map[string]api.Command{
		`"op":"renew"`:                           {Op: api.OpRenew},
		`"op":"abandon","target":6`:              {Op: api.OpAbandon, Target: 6},
		`"op":"release","grant":"6","void":true`: {Op: api.OpRelease, Grant: 6, Void: true},
		`"op":"watch","grant":"6"`:               {Op: api.OpKeep, Grant: 6},
		`"op":"store","grant":"6","name":"a","value_base64":"/w=="`: {
			Op: api.OpStore, Specs: []api.LockSpec{{Name: "a"}}, Body: "\xff",
			Within: []api.GrantRef{{Session: 7, Grant: 6, Proof: 8}},
		},
		// Nodes of different versions must derive this owner, or a retry would end the session.
		`"op":"acquire","locks":[{"name":"a"}],"who":"anna","why":"fix","min_hold_ms":1000`: {
			Op: api.OpAcquire, Specs: []api.LockSpec{backend.Exclusive("a")}, Owner: "~1.5 for anna: fix",
			MinHold: api.Second,
		},
		`"op":"extend","grant":"6","max_hold_ms":1000`: {Op: api.OpExtend, Grant: 6, MaxHold: api.Second},
		`"op":"acquire","locks":[{"name":"a","mode":"shared"}],"owner":"o","wait_ms":1000,"within":["6"]`: {
			Op: api.OpAcquire, Specs: []api.LockSpec{backend.Shared("a")}, Owner: "o", Wait: api.Second,
			Within: []api.GrantRef{{Session: 7, Grant: 6, Proof: 8}}, Detect: true,
		},
		`"op":"acquire","locks":[{"name":"a"}],"owner":"o","within":["2:3:0f","6"]`: {
			Op: api.OpAcquire, Specs: []api.LockSpec{backend.Exclusive("a")}, Owner: "o", Detect: true,
			Within: []api.GrantRef{{Session: 2, Grant: 3, Proof: 15}, {Session: 7, Grant: 6, Proof: 8}},
		},
	} {
		var q streamRequest
		require.NoError(t, decodeLine([]byte(`{"id":5,"mark":4,"seen":3,`+fields+`}`), &q))
		got, err := q.command(7, 8)
		require.NoError(t, err)
		want.Session = 7
		want.Seq, want.Mark = 5, 4
		want.Seen = 3
		assert.Equal(t, want, got)
	}
}

func TestEventsBecomeStreamLines(t *testing.T) {
	for want, o := range map[string]api.Outcome{
		`{"event":"other","seen":2,"stamp":"0000000000000010"}`: {},
		`{"event":"wanted","seen":2,"stamp":"0000000000000010","grant":"6"}`: {
			Kind: api.OutcomeRecall, Result: api.Result{Status: api.StatusOK, Grant: 6, Token: 9},
		},
		`{"event":"lost","seen":2,"status":"max_hold","error":"its max hold expired","stamp":"0000000000000010"}`: {
			Kind: api.OutcomeLoss, Result: api.Result{Status: api.StatusMaxHold},
		},
		`{"event":"lost","seen":2,"status":"forced","error":"an operator released it, or the service has lost it","stamp":"0000000000000010"}`: {
			Kind: api.OutcomeLoss, Result: api.Result{Status: api.StatusForced},
		},
	} {
		o.Event, o.Result.At = 2, 0x10
		assert.Equal(t, want, string(encode(newEventMessage(&o))))
	}
}

func TestStreamSaysWhyItEnds(t *testing.T) {
	opening, renewal := api.Key{Class: api.ClassNonce}, api.Key{Class: api.ClassRenewal, Seq: 1}
	for want, end := range map[string]func(*sessionStream){
		"error retry":      func(st *sessionStream) { st.Respond(opening, api.Result{}, backend.ErrUnavailable) },
		"error forbidden":  func(st *sessionStream) { st.Respond(renewal, api.Result{}, &access.Denied{Identity: "app"}) },
		"ended no_session": func(st *sessionStream) { st.Respond(renewal, api.Result{Status: api.StatusSessionGone}, nil) },
		"ended closed": func(st *sessionStream) {
			st.Event(&api.Outcome{Kind: api.OutcomeEnded, Result: api.Result{Status: api.StatusOK}})
		},
	} {
		st, _, _ := newMeteredStream(t)
		end(st)
		st.Event(lossEvent(1)) // nothing follows the last message
		last := st.out[len(st.out)-1]
		assert.Equal(t, want, last.Event+" "+last.Status)
	}
}

func TestLongStreamLinesAreCharged(t *testing.T) {
	st, c, table := newMeteredStream(t)
	line := strings.Repeat("x", 10_000) + "\n"
	c.send(line + line)
	got, err := st.readLine()
	require.NoError(t, err)
	assert.Equal(t, line, string(got))
	assert.Zero(t, table.Total(usage.UnreadBytes))
	st.who.Usage().Add(usage.UnreadBytes, 1<<20)
	_, err = st.readLine()
	require.Error(t, err, "a long line was read beyond the quota")
}

func TestStalledConnectionsEnd(t *testing.T) {
	for sent, want := range map[string]time.Duration{
		"GET /healthz HTTP/1.1\r\nHost: node\r\n\r\n": idleTimeout,
		"POST /v1/sessions HTTP/1.1\r\nHost: node\r\nContent-Type: application/json\r\n" +
			"Content-Length: 2\r\n\r\n{": headerTimeout,
		upgrade: headerTimeout,
		upgrade + frame(firstText, strings.Repeat(" ", 10_000)): writeTimeout,
		upgrade + frame(wholeText, openLine(1, "")):             idleTimeout,
		upgrade + frame(wholeText, "{}"):                        streamLinger,
	} {
		synctest.Test(t, func(t *testing.T) {
			ts := newTestServer(t, newBackend(t))
			l := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
			go func() { _ = ts.Serve(l) }()
			client, _ := l.dial(t.Context(), "", "")
			defer client.Close()
			began := time.Now()
			require.NoError(t, client.SetDeadline(began.Add(time.Hour)))
			go func() { _, _ = io.WriteString(client, sent) }()
			_, _ = io.Copy(io.Discard, client)
			if got := time.Since(began).Truncate(time.Second); got != want {
				t.Errorf("%.120q: closed after %v, want %v", sent, got, want)
			}
		})
	}
}

// plainLines are what clients send most, with every field that scan knows.
var plainLines = []string{
	`{"op":"acquire","id":9,"mark":8,"seen":0,"locks":[{"name":"nightly"}],"wait_ms":-1,"salt":4294967295}`,
	`{"op":"release","id":10,"mark":9,"seen":7,"grant":"9223372036854775807"}`,
	`{"op": "renew", "id": 11, "mark": 11, "seen": 0}`,
	`{"locks":[{"name":"é","mode":"shared"},{"name":"b","permits":1,"limit":2}],"wait_ms":3,` +
		`"max_hold_ms":5,"min_hold_ms":4,"who":"anna","why":"a, b: {c}"}`,
}

func TestPlainLinesAreScanned(t *testing.T) {
	for _, line := range plainLines {
		require.True(t, new(streamRequest).scan([]byte(line+"\n")), line)
	}
}

func FuzzScanAgreesWithJSON(f *testing.F) {
	for _, line := range plainLines {
		f.Add(line + "\n")
	}
	for _, line := range strings.Fields(`{} {"id":} {"id":01} {"id":-1} {"id":1.0} {"id":1e1} {"id":1,} {"id":1}}
		{"id":1 {"id"1} {"ID":1} {"id":1,"id":2} {"id":18446744073709551617} {"salt":4294967296} {"wait_ms":-0}
		{"wait_ms":9223372036854775808} {"grant":1} {"grant":"1} {"grant":"01"} {"op":"\u0061"} {"op":"a} {"op":null}
		{"locks":[]} {"locks":[{}]} {"locks":[{"name":"a"},]} {"locks":[{"name":"a"}}} {"locks":[{"x":}]}
		{"locks":[{"name":"a"}],"locks":[{"mode":"b"}]} {"locks":[{"limit":4294967296}]}`) {
		f.Add(line + "\n")
	}
	f.Add("{\"op\":\"\xff\"}\n")
	f.Add("{\"op\":\"\x1f\"}\n")
	f.Fuzz(func(t *testing.T, line string) {
		var got, want streamRequest
		gotErr, wantErr := decodeRequest([]byte(line), &got), decodeLine([]byte(line), &want)
		if !reflect.DeepEqual(got, want) || !reflect.DeepEqual(gotErr, wantErr) {
			t.Errorf("%q: %+v, %v; encoding/json has %+v, %v", line, got, gotErr, want, wantErr)
		}
	})
}

func BenchmarkDecodeRequest(b *testing.B) {
	line := []byte(plainLines[0] + "\n")
	for name, decode := range map[string]func([]byte, *streamRequest) error{
		"scan": decodeRequest,
		"json": func(line []byte, q *streamRequest) error { return decodeLine(line, q) },
	} {
		b.Run(name, func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if err := decode(line, new(streamRequest)); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
