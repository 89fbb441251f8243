//go:build root && external && long

package kubernetes

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// request sends a request on a new connection, so that a Service picks a pod for each. It returns
// the response's body, or an error unless the status is 200.
func request(method, url string, timeout time.Duration) ([]byte, error) {
	r, err := http.NewRequest(method, url, nil)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: timeout, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Do(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(body))
	}
	return body, err
}

// A route records the results of the requests to one URL.
type route struct {
	mu      sync.Mutex // guards results
	results []result   // in the order of their times
}

type result struct {
	at  time.Time
	err error
}

// load starts a request in every period until ctx ends. It does not wait for responses, because a
// request to a pod that has disappeared would then hide that the other pods respond.
func (r *route) load(ctx context.Context, method, url string, period time.Duration) {
	var requests sync.WaitGroup
	defer requests.Wait()
	for wait.For(ctx, nil, period) {
		requests.Go(func() { _ = r.send(method, url) }) // the result is recorded
	}
}

// send sends one request, and records its result.
func (r *route) send(method, url string) error {
	_, err := request(method, url, 10*time.Second)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.results = append(r.results, result{time.Now(), err})
	return err
}

// A summary describes a route's results in a period.
type summary struct {
	requests int
	failures []result
	gap      time.Duration // the longest time without a success
}

func (r *route) since(from time.Time) (s summary) {
	r.mu.Lock()
	defer r.mu.Unlock()
	first, _ := slices.BinarySearchFunc(r.results, from, func(r result, t time.Time) int { return r.at.Compare(t) })
	for _, result := range r.results[first:] {
		s.requests++
		if result.err != nil {
			s.failures = append(s.failures, result)
			continue
		}
		s.gap = max(s.gap, result.at.Sub(from))
		from = result.at
	}
	s.gap = max(s.gap, time.Since(from))
	return s
}

func (s summary) String() string {
	return fmt.Sprintf("%.1f s (%d of %d requests failed)", s.gap.Seconds(), len(s.failures), s.requests)
}
