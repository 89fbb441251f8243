package launcher

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"
)

const (
	queryTimeout = 2 * time.Second // after this, another node is more likely to respond
	pollInterval = 50 * time.Millisecond
)

// Status is the part of a lockd node's status that every build reports.
type Status struct {
	Leader       string // a node ID, or ""
	AppliedIndex uint64 `json:"applied_index"`
}

// Status returns a lockd node's status, or the zero value if it does not respond.
func (n *Node) Status(ctx context.Context) (s Status) {
	text, err := n.query(ctx, "/v1/status")
	if err != nil || json.Unmarshal(text, &s) != nil {
		return Status{}
	}
	return s
}

// CheckReady returns nil if a lockd node has caught up with a leader.
func (n *Node) CheckReady(ctx context.Context) error {
	_, err := n.query(ctx, "/readyz")
	return err
}

func (n *Node) awaitReady(ctx context.Context) error {
	for {
		err := n.CheckReady(ctx)
		if err == nil {
			return nil
		}
		p := n.Latest()
		select {
		case <-p.Exited():
			return fmt.Errorf("%s has stopped: %v\n%s", n.ID, p.Cmd.ProcessState, p.Output())
		case <-ctx.Done():
			return fmt.Errorf("%s is not ready: %w", n.ID, err)
		case <-time.After(pollInterval):
		}
	}
}

func (n *Node) query(ctx context.Context, path string) ([]byte, error) {
	if !n.Up() {
		return nil, errors.New("not running, or paused")
	}
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	if n.Get != nil {
		return n.Get(ctx, path)
	}
	return Get(ctx, "http://"+n.Address+path)
}

// Get returns the body at url. Any status other than 200 is an error.
func Get(ctx context.Context, url string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Close = true // an idle connection would count among the node's clients
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", url, response.Status)
	}
	return io.ReadAll(response.Body)
}
