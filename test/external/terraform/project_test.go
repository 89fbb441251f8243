//go:build linux && external

package terraform

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// interrupted is what an apply prints when it begins a graceful shutdown.
const interrupted = "Gracefully shutting down"

// A slowState is a state server that takes 2 s for a write, and drops it if the client has left.
type slowState struct{ saved atomic.Value }

func (s *slowState) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.Method == http.MethodGet {
		_, _ = io.WriteString(w, s.text())
		return
	}
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	select {
	case <-time.After(2 * time.Second):
		s.saved.Store(string(body))
	case <-r.Context().Done():
	}
}

func (s *slowState) text() string {
	text, _ := s.saved.Load().(string)
	return text
}

// A project is an initialized copy of testdata, with its own cluster. Its state lock is "state".
type project struct {
	program     string // terraform or tofu
	dir         string
	environment []string
	lockAddress string
	cluster     *servers.Lockd
	state       slowState
	pipe        *os.File // the provider is creating its resource until this is closed
}

func newProject(t *testing.T, program string) *project {
	t.Helper()
	prefix, err := installed.Cached("terraform")
	require.NoError(t, err)
	require.FileExists(t, prefix+"/bin/"+program, "run .ci/deps terraform")
	p := &project{program: program, dir: t.TempDir(), cluster: servers.StartLockd(t, 1)}
	require.NoError(t, os.CopyFS(p.dir, os.DirFS("testdata")))
	require.NoError(t, os.Symlink(p.cluster.Binary, p.dir+"/lockd"))
	require.NoError(t, syscall.Mkfifo(p.dir+"/pipe", 0o600))
	server := httptest.NewServer(&p.state)
	t.Cleanup(server.Close)
	node := p.cluster.Nodes[0].Address
	p.lockAddress = "http://" + node + "/v1/terraform/state"
	p.environment = []string{
		"PATH=" + p.dir + ":" + prefix + "/bin:" + os.Getenv("PATH"), "HOME=" + p.dir, "LOCKD_ENDPOINTS=" + node,
		"CHECKPOINT_DISABLE=1", "TF_CLI_ARGS=-no-color", "TF_HTTP_ADDRESS=" + server.URL,
		"TF_HTTP_LOCK_ADDRESS=" + p.lockAddress, "TF_HTTP_UNLOCK_ADDRESS=" + p.lockAddress,
	}
	p.run(t, 0, program+" init -plugin-dir="+prefix+"/plugins")
	return p
}

// withBoth runs a test with each of the two programs.
func withBoth(t *testing.T, test func(*testing.T, *project)) {
	t.Helper()
	for _, program := range []string{"terraform", "tofu"} {
		t.Run(program, func(t *testing.T) {
			t.Parallel()
			test(t, newProject(t, program))
		})
	}
}

// command returns a shell command that has no terminal, as in CI.
func (p *project) command(line string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", "exec "+line)
	cmd.Dir = p.dir
	cmd.Env = p.environment
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return cmd
}

// run checks a command's exit code, and returns its output.
func (p *project) run(t *testing.T, code int, line string) string {
	t.Helper()
	cmd := p.command(line)
	out, err := cmd.CombinedOutput()
	require.Equal(t, code, cmd.ProcessState.ExitCode(), "%s: %v: %s", line, err, out)
	return string(out)
}

// start returns once an apply is creating its resource. Its session is killed when the test ends.
func (p *project) start(t *testing.T, line string) *servers.Process {
	t.Helper()
	process := servers.LaunchCmd(t, p.command(line))
	t.Cleanup(func() { _ = exec.Command("pkill", "-KILL", "--session", strconv.Itoa(process.PID())).Run() })
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(process.Output())
		}
	})
	process.Await(t, "the provider creates its resource", func() bool { return p.openPipe(t) })
	return process
}

// openPipe succeeds once the provider has opened the other end.
func (p *project) openPipe(t *testing.T) bool {
	t.Helper()
	pipe, err := os.OpenFile(p.dir+"/pipe", os.O_WRONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		return false
	}
	t.Cleanup(func() { _ = pipe.Close() })
	p.pipe = pipe
	return true
}

// finishCreating lets the provider of an interrupted apply finish.
func (p *project) finishCreating(t *testing.T) {
	t.Helper()
	assert.Contains(t, p.cluster.Held(t), "prod", "the lock is free during the shutdown")
	require.NoError(t, p.pipe.Close())
}

// awaitEnd waits until a command and all of its descendants have exited.
func awaitEnd(t *testing.T, process *servers.Process) {
	t.Helper()
	kit.WaitFor(t, "the apply has ended", func() bool {
		return !process.Running() &&
			exec.Command("pgrep", "--runstates=D,R,S,T", "--session", strconv.Itoa(process.PID())).Run() != nil
	})
}

func (p *project) wantSavedAndFree(t *testing.T) {
	t.Helper()
	state := strings.ReplaceAll(p.state.text(), " ", "")
	assert.Contains(t, state, `"filename":"created"`, "the state has lost a resource")
	assert.Empty(t, p.cluster.Held(t))
}
