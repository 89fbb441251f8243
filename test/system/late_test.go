//go:build root

package system

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// isLate reports whether a response rejects a request as late. TRYAGAIN or status 503 alone would
// also match an outage.
func isLate(response string) bool {
	return strings.Contains(response, "expired before it was executed")
}

// retryLate sends a request until it is not rejected as late, and returns the last response.
// Clients must do the same: a node that has stalled, as on a busy host, rejects requests for a
// second, and they have no effect.
func retryLate(t *testing.T, send func() string) string {
	t.Helper()
	const retriesMax = 5 // more stalls in a row are an outage
	response := send()
	for retries := 0; isLate(response) && retries < retriesMax; retries++ {
		t.Logf("retrying after %s", response)
		time.Sleep(time.Second) // an earlier retry would be rejected for the same stall
		response = send()
	}
	return response
}

// redisClientTimeout is how long Redis clients wait for a reply before they retry.
const redisClientTimeout = 3 * time.Second

// sends opens a connection and sends text. The returned function waits for the first line of the
// response.
func sends(t *testing.T, address, text string) (answer func() string) {
	t.Helper()
	c, err := net.Dial("tcp", address)
	require.NoError(t, err)
	t.Cleanup(func() { c.Close() })
	if _, err := fmt.Fprint(c, text); err != nil {
		t.Fatal(err)
	}
	return func() string {
		t.Helper()
		_ = c.SetDeadline(time.Now().Add(waitTimeout))
		line, err := bufio.NewReader(c).ReadString('\n')
		require.NoError(t, err)
		return strings.TrimSpace(line)
	}
}

// postRequest returns the text of an HTTP request with a JSON body.
func postRequest(address, path, body string) string {
	return fmt.Sprintf("POST %s HTTP/1.1\r\nHost: %s\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		path, address, len(body), body)
}

// A node is paused with pending client requests, and the clients retry on another node. When the
// node resumes, it neither releases their next lock nor acquires one for a client that has moved
// on.
func TestStoppedNodeExecutesNothingLate(t *testing.T) {
	for name, choose := range map[string]func(*cluster) *node{
		"a follower": func(c *cluster) *node { return c.followers()[0] },
		"the leader": func(c *cluster) *node { return c.leader() },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := startCluster(t)
			slow := choose(c)
			other := c.without(slow).nodes[0]
			const lock = "set k program nx px 600000"
			const script = "if redis.call('get',KEYS[1]) == ARGV[1] then return redis.call('del',KEYS[1]) else return 0 end"
			const unlock = `eval "` + script + `" 1 k program`
			redis := connectRedis(t, other.Address)
			if a := redis(lock); a != "+OK" {
				t.Fatalf("got %v; want %v", a, "+OK")
			}
			slow.stop(t)
			late := map[string]func() string{
				"unlock": sends(t, slow.Address,
					fmt.Sprintf("*5\r\n$4\r\neval\r\n$%d\r\n%s\r\n$1\r\n1\r\n$1\r\nk\r\n$7\r\nprogram\r\n", len(script), script)),
				"lock":    sends(t, slow.Address, "set gone v nx px 600000\r\n"),
				"revoke":  sends(t, slow.Address, postRequest(slow.Address, "/v1/locks/k/revoke", "{}")),
				"acquire": sends(t, slow.Address, postRequest(slow.Address, "/v1/locks/gone/acquire", `{"max_hold_ms":600000}`)),
			}
			time.Sleep(redisClientTimeout)
			if a := redis(unlock); a != ":1" {
				t.Fatalf("unlock through another node: %s", a)
			}
			if a := redis(lock); a != "+OK" {
				t.Fatalf("lock again: %s", a)
			}
			slow.Signal(syscall.SIGCONT)
			for what, answer := range late {
				if a := answer(); !strings.HasPrefix(a, "-TRYAGAIN ") && !strings.HasPrefix(a, "HTTP/1.1 503 ") &&
					!isLate(a) {
					t.Errorf("the late %s got %q; want a refusal as too late", what, a)
				}
			}
			if s := c.show("k"); len(s.Holders) != 1 {
				t.Errorf("the next lock is gone: %+v", s)
			}
			if s := c.show("gone"); len(s.Holders) != 0 {
				t.Errorf("an orphaned lock: %+v", s)
			}
			// The node serves new requests.
			again := connectRedis(t, slow.Address)
			kit.WaitFor(t, "the node executes what comes now", func() bool {
				return again("set new v nx px 600000") == "+OK"
			})
		})
	}
}
