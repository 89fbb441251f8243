//go:build long

package soak

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// timeout bounds every operation. It is long enough for an election on a busy host.
const timeout = time.Minute

type cluster struct {
	nodes  launcher.Cluster
	oldest *launcher.Node // never restarted
	issuer *issuer
	http   *http.Client
	load   sync.RWMutex // operations share it, so locking it pauses the workloads
}

// startCluster starts three nodes, whose logs' file names begin with name.
func startCluster(t *testing.T, name string) *cluster {
	c := &cluster{issuer: newIssuer(t)}
	c.nodes = servers.NewCluster(t, 3, "--snapshot-interval", (2 * faultInterval).String())
	c.oldest = c.nodes[0]
	c.oldest.SetFlag("--pprof", porttest.Address(t))
	c.http = &http.Client{Timeout: timeout, Transport: &http.Transport{
		MaxIdleConnsPerHost: 4,
		DialTLSContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			return c.issuer.dial(ctx, address, "http")
		},
	}}
	for _, n := range c.nodes {
		for _, file := range []string{"ca", "cert", "key"} {
			n.SetFlag("--tls-"+file, filepath.Join(c.issuer.link, n.ID, file+".pem"))
		}
		n.Get = func(ctx context.Context, path string) ([]byte, error) {
			return c.request(ctx, n, "GET", path, "", nil)
		}
		log := createOutput(t, name+"-"+n.ID+".log")
		n.Redirect = func(cmd *exec.Cmd) (func(), error) {
			cmd.Stdout = log
			cmd.Stderr = log
			return func() {}, nil
		}
	}
	require.NoError(t, c.nodes.Start())
	t.Cleanup(c.nodes.Kill)
	c.awaitReady(t)
	return c
}

func createOutput(t *testing.T, name string) *os.File {
	require.NoError(t, os.MkdirAll(*output, 0o755))
	file, err := os.Create(filepath.Join(*output, name))
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	return file
}

func (c *cluster) awaitReady(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	require.NoError(t, c.nodes.AwaitReady(ctx))
}

// request returns the body of a successful HTTP response.
func (c *cluster) request(ctx context.Context, n *launcher.Node, method, path, body string, headers map[string]string,
) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+n.Address+path, strings.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	for name, value := range headers {
		request.Header.Set(name, value)
	}
	response, err := c.http.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode/100 != 2 {
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, response.Status, text)
	}
	return text, err
}

// transfer makes a node the leader.
func (c *cluster) transfer(ctx context.Context, to *launcher.Node) error {
	_, err := c.request(ctx, c.oldest, "POST", "/v1/members", fmt.Sprintf(`{"action":"transfer","id":%q}`, to.ID), nil)
	return err
}

// faultInterval is short enough for each quarter of a run to contain many rounds of faults.
const faultInterval = 20 * time.Second

// faults returns one round of faults. The oldest node leads for most of it, and follows otherwise.
func (c *cluster) faults(t *testing.T) []func() {
	second, third := c.nodes[1], c.nodes[2]
	transfer := func(to *launcher.Node) {
		if err := c.transfer(t.Context(), to); err != nil {
			t.Log(err) // the next round tries again
		}
	}
	start := func(n *launcher.Node) {
		require.NoError(t, n.Start())
		c.awaitReady(t)
	}
	return []func(){
		func() { transfer(second) },
		func() {
			second.Kill()
			start(second)
		},
		func() { transfer(c.oldest) },
		func() {
			third.Signal(syscall.SIGTERM)
			<-third.Latest().Exited()
		},
		func() { c.issuer.rotate(t) },
		func() {}, // the log is compacted meanwhile, so that the third node needs a snapshot
		func() { start(third) },
	}
}
