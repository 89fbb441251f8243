//go:build linux

package examples_test

import (
	"bytes"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// A laptop runs the farm alone, as the comment in its main.go describes.
type laptop struct {
	t            *testing.T
	dir          string
	env          []string // of the coordinator and the lockd command
	web, workers string   // HTTP addresses
}

func newLaptop(t *testing.T) *laptop {
	l := &laptop{t: t, dir: t.TempDir(), web: porttest.Address(t), workers: porttest.Address(t)}
	node := porttest.Address(t)
	l.env = append(os.Environ(), "LOCKD_FLEET_KEY="+strings.Repeat("k", 32), "LOCKD_DATA_DIR="+l.dir+"/data",
		"LOCKD_LISTEN="+node, "LOCKD_ENDPOINTS="+node, "XDG_STATE_HOME="+l.dir)
	l.lockd("cert", "client", "--name", "worker", "--out", filepath.Join(l.dir, "worker"), "--endpoints", node)
	return l
}

func (l *laptop) start(name string, args ...string) *process {
	cmd := command(l.t, name, args...)
	cmd.Env = l.env
	return startCommand(l.t, cmd)
}

func (l *laptop) lockd(args ...string) string {
	l.t.Helper()
	return strings.Join(l.start("lockd", args...).success(), "\n")
}

func (l *laptop) startCoordinator() *process {
	p := l.start("farm", "-alone", "-workers", "http://"+l.workers, l.web)
	l.awaitPort(l.web)
	return p
}

func (l *laptop) startWorker() *process {
	cmd := exec.Command("node", "farm/worker.mjs")
	_, port, _ := net.SplitHostPort(l.workers)
	cmd.Env = append(os.Environ(), "LOCKD_CONFIG="+filepath.Join(l.dir, "worker"), "PORT="+port)
	p := startCommand(l.t, cmd)
	l.awaitPort(l.workers)
	return p
}

func (l *laptop) awaitPort(address string) {
	kit.WaitFor(l.t, "a listener on "+address, func() bool {
		c, err := net.Dial("tcp", address)
		return err == nil && c.Close() == nil
	})
}

// build requests a build, and returns the status of the response, or 0.
func (l *laptop) build(query string) int {
	response, err := http.Post("http://"+l.web+"/builds/17?"+query, "", nil)
	if err != nil {
		return 0
	}
	defer response.Body.Close()
	return response.StatusCode
}

func (l *laptop) awaitOnlyLeader() {
	name := regexp.MustCompile(`(?m)^\{"name":"([^"]+)"`)
	kit.WaitFor(l.t, "no lock besides the leadership", func() bool {
		locks := name.FindAllStringSubmatch(l.lockd("ls", "--json"), -1)
		return len(locks) == 1 && locks[0][1] == "poller"
	})
}

// Alone, the farm works with its worker and the lockd command, and keeps its state over a restart.
func TestFarm(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	l := newLaptop(t)
	coordinator := l.startCoordinator()
	require.Equal(t, http.StatusBadRequest, l.build("devices=4"))
	require.Equal(t, http.StatusServiceUnavailable, l.build(""), "no worker is running")
	l.awaitOnlyLeader()

	worker := l.startWorker()
	require.Equal(t, http.StatusOK, l.build("devices=2"))
	l.lockd("hold", "freeze", "--wait", "1m")
	require.Regexp(t, `devices=device/1,device/2\n.* stopped building`, worker.stderr.Take())

	l.lockd("hold", "device/1")
	coordinator.signal(syscall.SIGTERM)
	coordinator.success()
	coordinator = l.startCoordinator()
	require.Equal(t, http.StatusServiceUnavailable, l.build(""), "the farm is still frozen")
	require.Empty(t, worker.stderr.Take())
	l.lockd("free", "freeze")
	require.Equal(t, http.StatusOK, l.build(""))

	worker.signal(syscall.SIGTERM) // it finishes the build that it has accepted
	worker.success()
	require.Regexp(t, `^\S+ INFO building token=\d+ devices=device/2\n\S+ INFO stopped building token=\d+\n$`,
		worker.stderr.String())
	l.lockd("free", "device/1")
	l.awaitOnlyLeader()
	coordinator.signal(syscall.SIGTERM)
	coordinator.success()
}

// If one of a build's tickets has ended, the worker builds nothing, and frees the other locks.
func TestFarmWorkerDiscardsTickets(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	l := newLaptop(t)
	l.startCoordinator()
	message := l.intercept()
	l.lockd("revoke", "--force", "device/1")
	worker := l.startWorker()
	response, err := http.Post("http://"+l.workers, "application/json", bytes.NewReader(message))
	require.NoError(t, err)
	require.NoError(t, response.Body.Close())

	worker.signal(syscall.SIGTERM)
	worker.success()
	require.Regexp(t, `^\S+ WARN build 17: .*\n$`, worker.stderr.String())
	require.NotContains(t, l.lockd("ls"), "licenses")
	l.awaitOnlyLeader()
}

// intercept requests a build, and accepts its message instead of a worker.
func (l *laptop) intercept() []byte {
	listener, err := net.Listen("tcp", l.workers)
	require.NoError(l.t, err)
	messages := make(chan []byte, 1)
	accept := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		message, _ := io.ReadAll(r.Body) // the worker rejects an incomplete one
		messages <- message
		w.WriteHeader(http.StatusAccepted)
	})
	go func() { _ = http.Serve(listener, accept) }() // until the listener is closed
	defer listener.Close()
	require.Equal(l.t, http.StatusOK, l.build(""))
	return <-messages
}

// Without a directory, the farm would forget its tickets, so it does not start.
func TestFarmNeedsADirectory(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	l := newLaptop(t)
	l.env = slices.DeleteFunc(l.env, func(v string) bool { return strings.HasPrefix(v, "LOCKD_DATA_DIR=") })
	p := l.start("farm", "-alone", l.web)
	_, err := p.end()
	require.Error(t, err)
	require.Contains(t, p.stderr.String(), "DataDir")
}
