//go:build linux

package examples_test

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

const goStep = `if _, err := os.Stat(%q); err != nil { return err }; fmt.Println("scheduling with token", token)`

// goMain completes the Go guide's sample.
const goMain = `package main
import (
	"context"; "errors"; "fmt"; "log/slog"; "net/http"; "os"; "os/signal"; "syscall"; "time"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)
func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	client, err := lockapi.Open(ctx, "", lockapi.Options{})
	if err != nil {
		panic(err)
	}
	defer client.Close(context.Background())
	go http.ListenAndServe(":"+os.Getenv("PORT"), http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	campaign(ctx, client, "web-1")
}
`

// In each language, the worker leads again after its work has failed and after it has lost its
// lock, and exits cleanly on SIGTERM.
func TestWorkers(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	t.Run("Go", func(t *testing.T) {
		t.Parallel()
		w := newWorker(t)
		single := strings.Replace(read(t, "fleet/main.go"), "fleet.Config{", "fleet.Config{MinReplicas: 1,", 1)
		source := w.save("main.go", single, goStep)
		program := filepath.Join(w.dir, "fleet")
		kit.Run(t, "go", "build", "-ldflags=-s -w", "-o", program, source)
		node := porttest.Address(t)
		w.env = append(w.env, "LOCKD_FLEET_KEY="+strings.Repeat("k", 32), "TMPDIR="+t.TempDir(),
			"LOCKD_LISTEN="+node, "LOCKD_PEERS="+node, "LOCKD_ENDPOINTS="+node)
		w.checkLeader(program, w.address)
	})
	t.Run("GoClient", func(t *testing.T) {
		t.Parallel()
		w := newWorker(t)
		sample := markdown.Read(t, "../docs/guide/go.md").Section("Elect a leader").Sample("go")
		program := filepath.Join(w.dir, "worker")
		kit.Run(t, "go", "build", "-ldflags=-s -w", "-o", program, w.save("main.go", goMain+sample, goStep))
		w.checkClient(program)
	})
	t.Run("Python", func(t *testing.T) {
		t.Parallel()
		w := newWorker(t)
		sample := markdown.Read(t, "../docs/guide/python.md").Section("Elect a leader").Sample("python")
		w.env = append(w.env, "PYTHONPATH=../clients/python/src", "PYTHONDONTWRITEBYTECODE=1")
		w.checkClient("python3", "-u", w.save("worker.py", sample, "os.stat(%q)"))
	})
	t.Run("JavaScript", func(t *testing.T) {
		t.Parallel()
		w := newWorker(t)
		sample := markdown.Read(t, "../docs/guide/javascript.md").Section("Elect a leader").Sample("js")
		library, err := filepath.Abs("../clients/javascript")
		require.NoError(t, err)
		require.NoError(t, os.Mkdir(filepath.Join(w.dir, "node_modules"), 0o700))
		require.NoError(t, os.Symlink(library, filepath.Join(w.dir, "node_modules", "lockd")))
		w.checkClient("node", w.save("worker.mjs", sample, "(await import('node:fs')).statSync(%q);"))
	})
}

// A worker is a sample whose work fails while a file is missing.
type worker struct {
	t       *testing.T
	dir     string
	needed  string // that file
	address string // of the probe
	env     []string
}

func newWorker(t *testing.T) *worker {
	w := &worker{t: t, dir: t.TempDir(), address: porttest.Address(t)}
	w.needed = filepath.Join(w.dir, "needed")
	_, port, _ := net.SplitHostPort(w.address)
	w.env = append(os.Environ(), "PORT="+port)
	return w
}

// save writes a sample with a step where it asks for one. step has a verb for the needed file.
func (w *worker) save(name, sample, step string) (path string) {
	placeholder := regexp.MustCompile(`(//|#) One step of your work.*`)
	require.Regexp(w.t, placeholder, sample)
	sample = placeholder.ReplaceAllLiteralString(sample, fmt.Sprintf(step, w.needed))
	path = filepath.Join(w.dir, name)
	require.NoError(w.t, os.WriteFile(path, []byte(sample), 0o600))
	return path
}

func (w *worker) start(cmd *exec.Cmd) *process {
	cmd.Env = w.env
	return startCommand(w.t, cmd)
}

func (w *worker) awaitReady() {
	kit.WaitFor(w.t, "readiness", func() bool {
		response, err := http.Get("http://" + w.address + "/debug/lockd/readyz")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		return response.StatusCode == http.StatusOK
	})
}

func (w *worker) checkLeader(args ...string) {
	const step = "scheduling with token "
	p := w.start(exec.Command(args[0], args[1:]...))
	w.awaitReady()
	kit.WaitFor(w.t, "the work's error", func() bool { return strings.Contains(p.stderr.String(), w.needed) })
	require.NoError(w.t, os.WriteFile(w.needed, nil, 0o600))
	revoked := p.await(step)

	w.start(command(w.t, "lockd", "revoke", "--force", "scheduler")).success()
	kit.WaitFor(w.t, "a step with a new token", func() bool { return p.await(step) != revoked })

	p.stderr.Take()
	p.signal(syscall.SIGTERM)
	p.success()
	require.NotContains(w.t, p.stderr.String(), "failed")
}

// checkClient checks a worker whose node outlives it, as a leader and then as a standby.
func (w *worker) checkClient(args ...string) {
	_, url := serve(w.t)
	w.env = append(w.env, "LOCKD_ENDPOINTS="+strings.TrimPrefix(url, "lockd://"))
	w.checkLeader(args...)

	client := open(w.t, url)
	hold(w.t, client, "scheduler") // the leader has resigned
	standby := w.start(exec.Command(args[0], args[1:]...))
	awaitWaits(w.t, client, "scheduler", 1)
	w.awaitReady()
	standby.signal(syscall.SIGTERM)
	require.Empty(w.t, standby.success())
	require.Empty(w.t, standby.stderr.String())
}
