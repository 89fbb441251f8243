//go:build root

package system

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// All nodes restart from disks that have a client's session, but not its latest grant. The outage
// is far shorter than its TTL. An ordinary restart costs it nothing.
func TestRolledBackSessionEnds(t *testing.T) {
	t.Parallel()
	c, old := startCluster(t), t.TempDir()
	client := c.client(t, lockapi.Options{TTL: time.Hour})
	acquire := func(name string) *lockapi.Grant {
		grant, err := client.Mutex(name).Acquire(t.Context())
		require.NoError(t, err)
		return grant
	}
	first := acquire("first")
	_, opened := c.postSession("", `{"ttl_ms":3600000}`)
	renew := "/" + opened.Session + "/renew"
	c.all().Kill()
	for _, n := range c.nodes {
		require.NoError(t, os.CopyFS(filepath.Join(old, n.ID), os.DirFS(n.DataDir())))
	}
	c.start()
	forgotten := acquire("second")
	require.NoError(t, kit.GrantContext(first).Err())
	_, renewed := c.postSession(renew, "{}")
	stamped := `{"stamp":"` + renewed.Stamp + `"}`
	if status, _ := c.postSession(renew, stamped); status != http.StatusOK {
		t.Errorf("an HTTP renewal gets %d", status)
	}

	c.all().Kill()
	for _, n := range c.nodes {
		require.NoError(t, os.RemoveAll(n.DataDir()))
		require.NoError(t, os.CopyFS(n.DataDir(), os.DirFS(filepath.Join(old, n.ID))))
	}
	c.start()
	kit.WaitFor(t, "the client gives up its lock", func() bool { return kit.GrantContext(forgotten).Err() != nil })
	if next := acquire("second"); next.Token <= forgotten.Token {
		t.Errorf("token %v after %v", next.Token, forgotten.Token)
	}
	if status, _ := c.postSession(renew, stamped); status != http.StatusNotFound {
		t.Errorf("an HTTP renewal after the rollback gets %d", status)
	}
}

// postSession sends a request to /v1/sessions or a path below it, always with the same secret.
func (c *cluster) postSession(path, body string) (status int, response struct{ Session, Stamp string }) {
	url := "http://" + c.leader().Address + "/v1/sessions" + path
	request, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, url, strings.NewReader(body))
	require.NoError(c.t, err)
	request.Close = true // the node is about to be killed
	request.Header.Set("Content-Type", "application/json")
	request.Header.Set("Lockd-Session-Secret", strings.Repeat("5c", 32))
	r, err := http.DefaultClient.Do(request)
	require.NoError(c.t, err)
	defer r.Body.Close()
	require.NoError(c.t, json.NewDecoder(r.Body).Decode(&response))
	return r.StatusCode, response
}
