package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
	"github.com/lockd-io/lockd/lockapi/certs"
)

// nodes holds a cluster's addresses and the connections to it.
type nodes struct {
	addresses []string
	files     certs.Files
	web       http.Client
	idle      map[string]chan net.Conn // idle Redis connections, by address
}

func reach(addresses []string, files certs.Files) (*nodes, error) {
	n := &nodes{addresses: addresses, files: files, idle: make(map[string]chan net.Conn)}
	for _, a := range addresses {
		n.idle[a] = make(chan net.Conn, 32)
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) { return n.dial(ctx, address) }
	n.web.Transport = &http.Transport{MaxIdleConnsPerHost: 32, DialContext: dial, DialTLSContext: dial}
	_, err := n.tlsConfig()
	return n, err
}

// tlsConfig returns nil without TLS. It reads the files every time, because faults replace them.
func (n *nodes) tlsConfig() (*tls.Config, error) {
	if n.files.CA == "" {
		return nil, nil
	}
	ca, err := os.ReadFile(n.files.CA)
	if err != nil {
		return nil, err
	}
	own, err := tls.LoadX509KeyPair(n.files.Cert, n.files.Key)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{own}}
	config.RootCAs.AppendCertsFromPEM(ca)
	return config, err
}

// dial connects to a node, with TLS if the cluster uses it.
func (n *nodes) dial(ctx context.Context, address string) (net.Conn, error) {
	d := net.Dialer{Timeout: time.Second}
	config, err := n.tlsConfig()
	if err != nil {
		return nil, err
	}
	if config != nil {
		return (&tls.Dialer{NetDialer: &d, Config: config}).DialContext(ctx, "tcp", address)
	}
	return d.DialContext(ctx, "tcp", address)
}

// A refusal is an error response.
type refusal struct {
	status int
	text   string
}

func (r *refusal) Error() string { return fmt.Sprintf("%d: %s", r.status, r.text) }

// isRefused reports whether a node definitively rejected the request. A temporary failure does not
// count, because another node might succeed.
func isRefused(err error) bool {
	var r *refusal
	return errors.As(err, &r) && r.status < http.StatusInternalServerError
}

// fields is a JSON object.
type fields map[string]any

func (f fields) text(name string) string {
	s, _ := f[name].(string)
	return s
}

// objects returns the objects in an array.
func (f fields) objects(name string) (all []fields) {
	array, _ := f[name].([]any)
	for _, element := range array {
		object, _ := element.(map[string]any)
		all = append(all, object)
	}
	return all
}

// request sends a JSON request to a node. A nil body sends none. header alternates names and
// values.
func (n *nodes) request(
	ctx context.Context, method, address, path string, body fields, header ...string,
) (answer fields, err error) {
	var text []byte
	if body != nil {
		if text, err = json.Marshal(body); err != nil {
			return nil, err
		}
	}
	scheme := "http://"
	if n.files.CA != "" {
		scheme = "https://"
	}
	r, err := http.NewRequestWithContext(ctx, method, scheme+address+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	for i := 0; i+1 < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	got, err := n.web.Do(r)
	if err != nil {
		return nil, err
	}
	defer got.Body.Close()
	said, err := io.ReadAll(got.Body)
	if err != nil {
		return nil, err
	}
	if got.StatusCode != http.StatusOK && got.StatusCode != http.StatusCreated && got.StatusCode != http.StatusNoContent {
		return nil, &refusal{got.StatusCode, string(said)}
	}
	if len(said) == 0 {
		return nil, nil
	}
	return answer, json.Unmarshal(said, &answer)
}

// anyNode returns the address of a random node.
func (c *client) anyNode() string { return c.nodes.addresses[c.rng.IntN(len(c.nodes.addresses))] }

// resend sends a request to one node after another until it gets a response. Earlier attempts are
// not canceled, so a paused node executes them when it resumes. As in client libraries, only the
// response to the last attempt counts. Otherwise the client could proceed while a duplicate that it
// has just sent is in flight.
func resend[T any](
	ctx context.Context, c *client, call func(ctx context.Context, address string) (T, error),
) (T, error) {
	type result struct {
		copy   int
		answer T
		err    error
	}
	life, cancel := context.WithTimeout(context.WithoutCancel(ctx), lateFor)
	context.AfterFunc(life, cancel)
	answers, name := make(chan result, 100), c.name // room for every attempt within lateFor
	var over atomic.Bool
	defer over.Store(true)
	for i := c.rng.IntN(len(c.nodes.addresses)); ; i++ {
		address := c.nodes.addresses[i%len(c.nodes.addresses)]
		go func() {
			sent := history.HostClock()
			answer, err := call(life, address)
			if err == nil && over.Load() {
				c.record(history.Event{
					What: fmt.Sprintf("client %d gets a late response to a request that it no longer needs", c.number), Name: name,
					From: sent, To: history.HostClock(),
				})
			}
			if err != nil && !isRefused(err) {
				time.Sleep(resendAfter / 12) // the node is down
			}
			answers <- result{i, answer, err}
		}()
		for late, next := time.After(resendAfter), false; !next; {
			select {
			case r := <-answers:
				if r.copy == i && (r.err == nil || isRefused(r.err)) {
					return r.answer, r.err
				}
				next = r.copy == i
			case <-late:
				c.resent, next = true, true
			case <-ctx.Done():
				var none T
				return none, ctx.Err()
			}
		}
	}
}
