package etcd

import (
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/transport/serving/host"
	"github.com/lockd-io/lockd/transport/web"
)

// A webNode is a single-node cluster that serves etcd's API over HTTP.
type webNode struct {
	*server
	gateway *gateway
	url     string
	transcript
}

func startWeb(t testing.TB) *webNode {
	t.Helper()
	s := startConsecutive(t).server
	gateway, err := newGateway(s)
	require.NoError(t, err)
	server, err := web.New(&host.Host{Service: s.service, Extensions: []host.Extension{{Handler: gateway}}}, web.Options{})
	require.NoError(t, err)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	served := make(chan error, 1)
	go func() { served <- server.Serve(l) }()
	t.Cleanup(func() {
		ctx := contextOf(t)
		s.Close(ctx)
		gateway.Close()
		http.DefaultClient.CloseIdleConnections()
		assert.NoError(t, errors.Join(server.Shutdown(ctx), <-served))
	})
	return &webNode{s, gateway, "http://" + l.Addr().String(), transcript{zero: int64(s.node.KeyspaceRevision())}}
}

// In a transcript <text> stands for text in base64, #n for the nth revision of a new cluster, and
// %n for the lease ID that was generated from that revision: in hexadecimal within <text>.
type transcript struct{ zero int64 }

const leaseMark = 0x6a << 56

var (
	word      = regexp.MustCompile(`<([^<>]*)>`)
	bytesOf   = regexp.MustCompile(`"(key|value|name)":"([\w+/=]*)"`)
	header    = regexp.MustCompile(`"header":\{[^}]*"revision":"(\d+)"[^}]*\}`)
	short     = regexp.MustCompile(`#(\d+)`)
	revision  = regexp.MustCompile(`\b\d{15,16}\b`)
	separator = strings.NewReplacer(`, "`, `,"`, `, {`, `,{`, "\u00a0", " ") // protojson puts spaces in some builds
)

// leases returns the first generated lease IDs in a base, by their names.
func (tr transcript) leases(base int) map[string]string {
	ids := make(map[string]string)
	for n := range int64(10) {
		ids[fmt.Sprint("%", n)] = strconv.FormatInt(leaseMark|(tr.zero+n), base)
	}
	return ids
}

func (tr transcript) encode(text string) string {
	text = word.ReplaceAllStringFunc(text, func(w string) string {
		for name, id := range tr.leases(16) {
			w = strings.ReplaceAll(w, name, id)
		}
		return base64.StdEncoding.EncodeToString([]byte(w[1 : len(w)-1]))
	})
	return short.ReplaceAllStringFunc(text, func(r string) string {
		n, _ := strconv.ParseInt(r[1:], 10, 64)
		return fmt.Sprint(tr.zero + n)
	})
}

func (tr transcript) decode(text string) string {
	text = header.ReplaceAllString(separator.Replace(text), `"header":$1`)
	text = revision.ReplaceAllStringFunc(text, func(r string) string {
		n, _ := strconv.ParseInt(r, 10, 64)
		return fmt.Sprint("#", n-tr.zero)
	})
	text = bytesOf.ReplaceAllStringFunc(text, func(field string) string {
		parts := bytesOf.FindStringSubmatch(field)
		raw, _ := base64.StdEncoding.DecodeString(parts[2])
		return fmt.Sprintf(`"%s":"<%s>"`, parts[1], raw)
	})
	for _, base := range []int{10, 16} {
		for name, id := range tr.leases(base) {
			text = strings.ReplaceAll(text, id, name)
		}
	}
	return text
}

// TestGateway runs the conversations in testdata/json. A directive is a path, its arguments are
// headers, and the text beneath is the body.
func TestGateway(t *testing.T) {
	t.Parallel()
	datadriven.Walk(t, "testdata/json", func(t *testing.T, path string) {
		n := startWeb(t)
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			method := http.MethodPost
			var headers []string
			for _, a := range d.CmdArgs {
				if a.Key == "method" {
					method = a.Vals[0]
				} else {
					headers = append(headers, a.Key+": "+a.Vals[0])
				}
			}
			ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
			defer cancel()
			status, body := n.send(ctx, t, method, d.Cmd, n.encode(d.Input), headers...)
			return fmt.Sprintf("%d %s\n", status, strings.TrimSpace(n.decode(body)))
		})
	})
}

// send sends a request without a Content-Type and returns the response.
func (n *webNode) send(ctx context.Context, t testing.TB, method, path, body string, headers ...string) (int, string) {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, method, n.url+path, strings.NewReader(body))
	require.NoError(t, err)
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	a, err := http.DefaultClient.Do(r)
	if err != nil {
		return 0, err.Error()
	}
	defer a.Body.Close()
	text, err := io.ReadAll(a.Body)
	if err != nil {
		return 0, err.Error()
	}
	return a.StatusCode, string(text)
}

// FuzzGateway sends any body to any path. There is always a response, which is JSON or empty.
func FuzzGateway(f *testing.F) {
	n := startWeb(f)
	paths := []string{"/v3/kv/range", "/v3/kv/put", "/v3/kv/deleterange", "/v3/kv/txn", "/v3/lease/grant",
		"/v3/lease/revoke",
		"/v3/lease/keepalive", "/v3/lease/timetolive", "/v3/watch", "/v3/lock/lock", "/v3/lock/unlock",
		"/v3/election/campaign",
		"/v3/election/proclaim", "/v3/election/leader", "/v3/election/observe", "/v3/election/resign"}
	for i := range paths {
		f.Add(byte(i), []byte(`{}`))
	}
	key := `"key":"` + base64.StdEncoding.EncodeToString([]byte("a/b")) + `"`
	f.Add(byte(0), []byte(`{`+key+`,"range_end":"AA==","limit":"1","sort_order":"DESCEND","sort_target":1,"revision":-1}`))
	f.Add(byte(1), []byte(`{`+key+`,"value":"AA==","lease":"1","prev_kv":true}`))
	f.Add(byte(3), []byte(`{"compare":[{`+key+
		`,"result":"EQUAL","target":"CREATE","create_revision":"0"}],"success":[{"request_put":{`+key+
		`}}],"failure":[{"requestRange":{`+key+`}}]}`))
	f.Add(byte(4), []byte(`{"TTL":9000000001,"ID":5}`))
	f.Add(byte(6), []byte(`{"ID":5}{"ID":"6"}`))
	f.Add(byte(8), []byte(`{"create_request":{`+key+`,"start_revision":"1"}}{"cancel_request":{"watch_id":0}}`))
	f.Add(byte(9), []byte(`{"name":"YQ==","lease":5}`))
	f.Add(byte(13), []byte(`[[[[`))
	f.Fuzz(func(t *testing.T, path byte, body []byte) {
		if len(body) > 4<<10 {
			return
		}
		target := paths[int(path)%len(paths)]
		ctx, cancel := context.WithCancel(context.Background())
		defer cancel()
		if n.gateway.Waits(target) { // it might block forever, so its caller disconnects
			defer time.AfterFunc(20*time.Millisecond, cancel).Stop()
		}
		w := httptest.NewRecorder()
		n.gateway.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, target, bytes.NewReader(body)))
		if text := w.Body.Bytes(); len(text) > 0 && text[0] != '{' {
			t.Errorf("%s %q: got %d %q; want JSON or nothing", target, body, w.Code, text)
		}
	})
}

func TestWhichPathsWait(t *testing.T) {
	for _, path := range []string{
		"/v3/watch", "/v3beta/lock/lock", "/v3alpha/election/campaign", "/v3/election/observe",
	} {
		require.True(t, new(gateway).Waits(path), path+" would time out")
	}
	require.False(t, new(gateway).Waits("/v3/lock/unlock"), "an unlock counts as a waiter")
}
