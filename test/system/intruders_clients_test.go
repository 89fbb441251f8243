//go:build root

package system

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/certs"
	"github.com/lockd-io/lockd/lockapi/plumbing/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/remote"
)

// tls returns the intruder's client TLS configuration, or nil for plaintext.
func (i *intruder) tls() (*tls.Config, error) {
	if !i.files.Given() {
		return nil, nil
	}
	c, err := certs.OpenClient(nil, i.files)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Call("127.0.0.1"), nil
}

func (i *intruder) grpc(at string) string {
	return i.call(at, func(ctx context.Context, c *grpc.ClientConn) error {
		_, err := lockdv1.NewLockdClient(c).Inspect(ctx, &lockdv1.InspectRequest{Name: "x"})
		return err
	})
}

func (i *intruder) etcd(at string) string {
	return i.call(at, func(ctx context.Context, c *grpc.ClientConn) error {
		_, err := etcdserverpb.NewKVClient(c).Range(ctx, &etcdserverpb.RangeRequest{Key: []byte("x")})
		return err
	})
}

func (i *intruder) call(at string, do func(context.Context, *grpc.ClientConn) error) string {
	config, err := i.tls()
	if err != nil {
		return err.Error()
	}
	secure := insecure.NewCredentials()
	if config != nil {
		secure = credentials.NewTLS(config)
	}
	c, err := grpc.NewClient(at, grpc.WithTransportCredentials(secure))
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	if err := do(ctx, c); err != nil {
		return err.Error()
	}
	return ""
}

func (i *intruder) http(at string) string {
	_, told := i.post(at, "/v1/locks/x/acquire", `{"max_hold_ms":1}`, "")
	if strings.Contains(told, `"busy"`) {
		return "" // another intruder holds it
	}
	return told
}

func (i *intruder) etcdJSON(at string) string {
	_, told := i.post(at, "/v3/kv/range", `{"key":"eA=="}`, "")
	return told
}

// post returns the response, or a description of the failure.
func (i *intruder) post(at, path, body, secret string) (answer map[string]any, told string) {
	config, err := i.tls()
	if err != nil {
		return nil, err.Error()
	}
	scheme := "https://"
	if config == nil {
		scheme = "http://"
	}
	r, err := http.NewRequest(http.MethodPost, scheme+at+path, strings.NewReader(body))
	if err != nil {
		return nil, err.Error()
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Lockd-Session-Secret", secret)
	client := http.Client{
		Timeout: waitTimeout, Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true},
	}
	got, err := client.Do(r)
	if err != nil {
		return nil, err.Error()
	}
	defer got.Body.Close()
	text, err := io.ReadAll(got.Body)
	if err != nil {
		return nil, err.Error()
	}
	if got.StatusCode != http.StatusOK {
		return nil, string(text)
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return nil, err.Error()
	}
	return answer, ""
}

// redis sends a password, which the cluster does not require, and requests a lock.
func (i *intruder) redis(at string) string {
	config, err := i.tls()
	if err != nil {
		return err.Error()
	}
	c, err := net.Dial("tcp", at)
	if err != nil {
		return err.Error()
	}
	if config != nil {
		c = tls.Client(c, config)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	if _, err := io.WriteString(c, "*2\r\n$4\r\nAUTH\r\n$1\r\nx\r\n*6\r\n$3\r\nSET\r\n$1\r\nx\r\n$1\r\nv\r\n$2\r\nNX\r\n"+
		"$2\r\nPX\r\n$1\r\n1\r\n*1\r\n$4\r\nQUIT\r\n"); err != nil {
		return err.Error()
	}
	text, err := io.ReadAll(c)
	if err != nil {
		return err.Error()
	}
	if answers := strings.Split(string(text), "\r\n"); len(answers) > 2 && (answers[1] == "+OK" || answers[1] == "$-1") {
		return "" // it got the lock, or another intruder holds it
	}
	return string(text)
}

// openSession opens a session and returns a function with which a client tries to attach to it.
func (i *intruder) openSession(t *testing.T, at string) (attach func(by *intruder) string) {
	t.Helper()
	secret := api.Secret{1, 2, 3}
	opened, err := i.command(at, api.Command{
		Op: api.OpOpen, Nonce: api.Nonce{Hi: 1, Lo: 1}, Secret: secret, TTL: api.Hour,
	})
	if err != nil || opened.Status != api.StatusOK {
		t.Fatalf("got %+v %v; want StatusOK", opened, err)
	}
	return func(by *intruder) string {
		r, err := by.command(at, api.Command{
			Op: api.OpAttach, Session: opened.Session, Seq: 1, Nonce: api.Nonce{Hi: 2, Lo: 2}, Secret: secret,
		})
		switch {
		case err != nil:
			return err.Error()
		case r.Status == api.StatusBadSecret:
			return "wrong secret"
		case r.Status != api.StatusOK:
			return fmt.Sprint(r.Status)
		}
		return ""
	}
}

// command sends a command of a session.
func (i *intruder) command(at string, c api.Command) (api.Result, error) {
	b, err := remote.Open([]string{at}, remote.Options{TLS: i.files})
	if err != nil {
		return api.Result{}, err
	}
	defer b.Close()
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	return b.Do(ctx, c)
}

// openSessionHTTP is openSession over HTTP.
func (i *intruder) openSessionHTTP(t *testing.T, at string) (renew func(by *intruder) string) {
	t.Helper()
	opened, told := i.post(at, "/v1/sessions", `{"ttl_ms":600000}`, "")
	if told != "" {
		t.Fatalf("got %v; want none", told)
	}
	return func(by *intruder) string {
		_, told := by.post(at, fmt.Sprintf("/v1/sessions/%v/renew", opened["session"]), "{}", fmt.Sprint(opened["secret"]))
		return told
	}
}
