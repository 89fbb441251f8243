package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"os"
	"slices"
)

// connectionsMax exceeds the callers of any workload, so that each keeps its connection.
const connectionsMax = 64

// An httpAPI is a client of the leader's HTTP routes.
type httpAPI struct {
	client *http.Client
	base   string
}

type fields = map[string]any

func openHTTP(ctx context.Context, _ []string) (preparer, error) {
	text, err := os.ReadFile(os.Getenv("LOCKD_CONFIG"))
	if err != nil {
		return nil, err
	}
	var config struct {
		Endpoints     []string
		CA, Cert, Key string
	}
	if err := json.Unmarshal(text, &config); err != nil {
		return nil, err
	}
	transport, scheme := &http.Transport{MaxIdleConnsPerHost: connectionsMax}, "http://"
	if config.CA != "" {
		scheme = "https://"
		if transport.TLSClientConfig, err = loadTLS(config.CA, config.Cert, config.Key); err != nil {
			return nil, err
		}
	}
	for _, endpoint := range config.Endpoints {
		h := httpAPI{&http.Client{Transport: transport}, scheme + endpoint}
		var status struct{ Node, Leader string }
		if err := h.call(ctx, "/v1/status", nil, &status); err != nil || status.Node == status.Leader {
			return h.prepare, err
		}
	}
	return nil, fmt.Errorf("none of %v leads", config.Endpoints)
}

func loadTLS(ca, cert, key string) (*tls.Config, error) {
	pem, err := os.ReadFile(ca)
	if err != nil {
		return nil, err
	}
	pair, err := tls.LoadX509KeyPair(cert, key)
	config := &tls.Config{RootCAs: x509.NewCertPool(), Certificates: []tls.Certificate{pair}}
	config.RootCAs.AppendCertsFromPEM(pem)
	return config, err
}

func (h httpAPI) prepare(ctx context.Context, feature string, size int) (workload, error) {
	switch feature {
	case "mutex":
		return alone(func(ctx context.Context) error { return h.cycle(fresh(), nil)(ctx) }), nil
	case "contended":
		return workload{callers: slices.Repeat([]operation{h.cycle(fresh(), fields{"wait_ms": 60_000})}, size)}, nil
	case "reader":
		return alone(h.cycle(fmt.Sprint(readers, size), fields{"mode": "shared"})), nil
	case "permits":
		terms := fields{"mode": "permits", "permits": 3, "limit": permitsLimit}
		return alone(h.cycle(fmt.Sprint(permits, size), terms)), nil
	case "store":
		name := fresh()
		grant, err := h.acquire(ctx, name, nil)
		store := func(ctx context.Context) error {
			return h.call(ctx, pathOf(name)+"/store", fields{"grant": grant, "value": freshValue(size)}, new(fields))
		}
		return workload{[]operation{store}, func(ctx context.Context) error { return h.release(ctx, name, grant) }}, err
	case "is_locked", "holders":
		path := pathOf(fmt.Sprint(queue, size))
		return alone(func(ctx context.Context) error { return h.call(ctx, path, nil, new(struct{ Holds int })) }), nil
	case "list":
		return alone(func(ctx context.Context) error { return h.list(ctx, fmt.Sprint(held, size, "/")) }), nil
	}
	return workload{}, nil
}

func pathOf(name string) string { return "/v1/locks/" + url.PathEscape(name) }

func (h httpAPI) cycle(name string, terms fields) operation {
	return func(ctx context.Context) error {
		grant, err := h.acquire(ctx, name, terms)
		if err != nil {
			return err
		}
		return h.release(ctx, name, grant)
	}
}

func (h httpAPI) acquire(ctx context.Context, name string, terms fields) (grant string, err error) {
	request := fields{"max_hold_ms": ttl.Milliseconds()}
	maps.Copy(request, terms)
	var response struct{ Grant string }
	err = h.call(ctx, pathOf(name)+"/acquire", request, &response)
	return response.Grant, err
}

func (h httpAPI) release(ctx context.Context, name, grant string) error {
	return h.call(ctx, pathOf(name)+"/release", fields{"grant": grant}, new(fields))
}

func (h httpAPI) list(ctx context.Context, prefix string) error {
	for query := (url.Values{"prefix": {prefix}, "limit": {"1000"}}); ; {
		var page struct {
			Locks []struct{ Name string }
			More  bool
		}
		if err := h.call(ctx, "/v1/locks?"+query.Encode(), nil, &page); err != nil || !page.More {
			return err
		}
		query.Set("after", page.Locks[len(page.Locks)-1].Name)
	}
}

// call posts body, or gets the path if that is nil.
func (h httpAPI) call(ctx context.Context, path string, body fields, result any) error {
	method, text := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		text, _ = json.Marshal(body) // it has only strings and numbers
	}
	request, err := http.NewRequestWithContext(ctx, method, h.base+path, bytes.NewReader(text))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := h.client.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if text, err = io.ReadAll(response.Body); err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s: %s", path, response.Status, text)
	}
	return json.Unmarshal(text, result)
}
