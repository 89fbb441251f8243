package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/lockd-io/lockd/jepsen/adapters/internal/adapter"
)

// An httpClient uses one node, and moves to the next after an error.
type httpClient struct {
	nodes []string
	ttl   time.Duration
}

type httpResponse struct {
	Grant string
	Token uint64 `json:",string"`
}

func connectHTTP(_ context.Context, c adapter.Config) (adapter.Acquire, error) {
	return (&httpClient{nodes: c.Addresses("http://", ":7600/v1/locks/"), ttl: c.TTL}).acquire, nil
}

func (c *httpClient) acquire(ctx context.Context, name string, wait time.Duration) (*adapter.Grant, error) {
	sent := time.Now()
	key := rand.Text()
	maxHold := c.ttl.Milliseconds()
	request := map[string]any{"max_hold_ms": maxHold, "wait_ms": wait.Milliseconds()}
	var got httpResponse
	var ok bool
	var err error
	for range c.nodes { // the key makes a retry safe
		attempt, done := context.WithTimeout(ctx, 2*wait)
		ok, err = c.post(attempt, name+"/acquire", key, request, &got)
		done()
		if err == nil {
			break
		}
	}
	if !ok {
		return nil, err
	}
	grant := adapter.Renewed(sent, c.ttl, func(ctx context.Context) (bool, error) {
		return c.post(ctx, name+"/extend", "", map[string]any{"grant": got.Grant, "max_hold_ms": maxHold}, new(httpResponse))
	}, func(ctx context.Context) error {
		_, err := c.post(ctx, name+"/release", "", map[string]any{"grant": got.Grant}, new(httpResponse))
		return err
	})
	grant.Token = got.Token
	return grant, nil
}

// post returns false and no error if the cluster has rejected the request.
func (c *httpClient) post(ctx context.Context, path, key string, body, result any) (ok bool, err error) {
	defer func() {
		if err != nil {
			c.nodes = append(c.nodes[1:], c.nodes[0])
		}
	}()
	text, _ := json.Marshal(body) // only strings and integers
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, c.nodes[0]+path, bytes.NewReader(text))
	if err != nil {
		return false, err
	}
	request.Header.Set("Content-Type", "application/json")
	if key != "" {
		request.Header.Set("Idempotency-Key", key)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	if response.StatusCode >= http.StatusInternalServerError {
		return false, errors.New(response.Status)
	}
	err = json.NewDecoder(response.Body).Decode(result)
	return err == nil && response.StatusCode == http.StatusOK, err
}
