//go:build external && linux

package runtimes

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const (
	// holdsMin is how often each of two processes must hold the lock, before and after the kill.
	// It is high enough to meet a fault that affects a few percent of all holds.
	holdsMin = 100
	// callers is the number of concurrent requests to a server.
	callers = 2 * workers
	// redialDelay keeps callers from spinning while a server starts.
	redialDelay = 20 * time.Millisecond
)

// A trial runs one row.
type trial struct {
	row
	t   *testing.T
	dir string   // the application's working directory
	env []string // its whole environment
	url string   // "" unless it is an HTTP server

	processes []*servers.Process // each leads a process group
	victim    *servers.Process   // leads the killed holder's group
	requests  sync.WaitGroup

	reader  *bufio.Reader // of the journal's file
	partial string        // the part of a line that has been read
	journal *journal
	apply   func(line string) error // the journal's, unless the trial is of a scheduler
}

func newTrial(t *testing.T, r row, endpoints string) *trial {
	tr := &trial{row: r, t: t, dir: t.TempDir(), journal: newJournal()}
	tr.apply = tr.journal.apply
	tools := cached(t, npm, "node_modules")
	tr.env = []string{
		endpoints,
		"LOCK=" + t.Name(),
		"HOME=" + t.TempDir(),
		"TOOLS=" + tools,
		"PATH=" + cached(t, r.environment, "bin") + ":" + tools + "/.bin:/usr/bin:/bin",
		"DENO_NO_UPDATE_CHECK=1",
		"DO_NOT_TRACK=1", // Bun's crash reports
	}
	if r.is(preloads) {
		tr.env = append(tr.env, "LOCK_AT_IMPORT=1")
	}
	if strings.Contains(r.command, "$PORT") {
		port := porttest.Port(t)
		tr.env = append(tr.env, fmt.Sprint("PORT=", port))
		tr.url = fmt.Sprint("http://127.0.0.1:", port)
	}
	if strings.Contains(r.command, "$BROKER") {
		tr.env = append(tr.env, "BROKER="+redistest.Start(t, false).URL())
	}
	path := filepath.Join(tr.dir, "journal")
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	file, err := os.Open(path)
	require.NoError(t, err)
	t.Cleanup(func() { file.Close() })
	tr.reader = bufio.NewReader(file)
	return tr
}

func (tr *trial) run() {
	tr.start()
	if tr.refusal != "" {
		tr.awaitRefusal()
		return
	}
	tr.awaitHolds("several processes hold the lock in turn")
	if tr.is(preloads) {
		require.Positive(tr.t, tr.journal.holds[tr.processes[0].PID()], "the first process never held the lock")
	}
	if tr.is(cooperative) {
		tr.order("compute")
		tr.await("a holder computes for longer than the TTL", func() bool { return tr.journal.computed })
	}
	tr.order("hang")
	tr.await("a holder hangs", func() bool { return tr.journal.hung != 0 })
	tr.awaitWaiters()
	tr.killHolder()
	clear(tr.journal.holds)
	tr.awaitHolds("the other processes continue")
	if tr.url == "" && !strings.Contains(tr.command, "$BROKER") {
		tr.order("stop")
		tr.awaitExit()
	}
}

func (tr *trial) shell(script string) *exec.Cmd {
	cmd := exec.Command("sh", "-c", script)
	cmd.Dir = tr.dir
	cmd.Env = tr.env
	return cmd
}

// start builds and starts the application, and keeps a server busy until the test ends.
func (tr *trial) start() {
	if tr.build != "" {
		out, err := tr.shell(tr.build).CombinedOutput()
		require.NoError(tr.t, err, tr.build+"\n"+string(out))
	}
	tr.launch()
	for tr.is(single) && len(tr.processes) < workers {
		tr.launch()
	}
	if tr.url == "" {
		return
	}
	tr.t.Cleanup(tr.requests.Wait)
	for range callers {
		tr.requests.Go(func() {
			for tr.t.Context().Err() == nil {
				if tr.request() != nil {
					time.Sleep(redialDelay)
				}
			}
		})
	}
}

func (tr *trial) launch() {
	cmd := tr.shell("exec " + tr.command)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGINT}
	p := servers.LaunchCmd(tr.t, cmd)
	tr.processes = append(tr.processes, p)
	tr.t.Cleanup(func() {
		_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // the group might be empty
		if tr.t.Failed() {
			tr.t.Logf("output of %s:\n%.4000s", tr.command, p.Output())
		}
	})
}

// request uses a new connection, so that any worker can accept it. The response does not matter:
// the journal has the outcome.
func (tr *trial) request() error {
	request, err := http.NewRequestWithContext(tr.t.Context(), http.MethodGet, tr.url, nil)
	if err != nil {
		return err
	}
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func (tr *trial) order(name string) {
	require.NoError(tr.t, os.WriteFile(filepath.Join(tr.dir, name), nil, 0o600))
}

// read applies the journal's new lines, up to the first error.
func (tr *trial) read() error {
	for {
		text, err := tr.reader.ReadString('\n')
		tr.partial += text
		if errors.Is(err, io.EOF) {
			return nil
		}
		require.NoError(tr.t, err)
		line := strings.TrimSpace(tr.partial)
		tr.partial = ""
		if err := tr.apply(line); err != nil {
			return err
		}
	}
}

// await waits for a state of the journal. It fails at any violation, or if the application exits.
func (tr *trial) await(what string, met func() bool) {
	tr.t.Helper()
	kit.WaitFor(tr.t, what, func() bool {
		running := slices.ContainsFunc(tr.processes, (*servers.Process).Running)
		require.NoError(tr.t, tr.read(), "before "+what)
		if met() {
			return true
		}
		require.True(tr.t, running, "the application exited before "+what)
		return false
	})
}

func (tr *trial) awaitHolds(what string) {
	tr.t.Helper()
	tr.await(what, func() bool {
		busy := 0
		for _, holds := range tr.journal.holds {
			if holds >= holdsMin {
				busy++
			}
		}
		return busy >= 2
	})
}

// awaitWaiters waits until the hung holder blocks another process. A cooperative worker must also
// accept request after request while all earlier ones wait.
func (tr *trial) awaitWaiters() {
	what, waitersMin := "another process waits", 1
	if tr.is(cooperative) {
		what, waitersMin = "a worker accepts requests while others wait", callers+workers
	}
	tr.await(what, func() bool {
		for pid, waiters := range tr.journal.waiting {
			if pid != tr.journal.hung && waiters >= waitersMin {
				return true
			}
		}
		if tr.url != "" { // the holder's worker might have accepted all requests so far
			tr.requests.Go(func() { _ = tr.request() })
		}
		return false
	})
}

// killHolder ends the hold in the journal first: the next one can begin any time after the kill.
func (tr *trial) killHolder() {
	pid := tr.journal.hung
	tr.victim = tr.owner(pid)
	require.NotNil(tr.t, tr.victim, "the holder is not one of the trial's processes")
	require.NoError(tr.t, tr.read())
	require.NoError(tr.t, tr.journal.apply(fmt.Sprint("kill ", pid)))
	require.NoError(tr.t, syscall.Kill(pid, syscall.SIGKILL))
}

// owner returns the started process whose group contains pid, or nil.
func (tr *trial) owner(pid int) *servers.Process {
	group, err := syscall.Getpgid(pid)
	require.NoError(tr.t, err)
	for _, p := range tr.processes {
		if p.PID() == group {
			return p
		}
	}
	return nil
}

// awaitExit checks that the client does not keep a finished program alive, or make it fail.
func (tr *trial) awaitExit() {
	for _, p := range tr.processes {
		if p == tr.victim && tr.is(single) {
			continue
		}
		tr.await("the program exits", func() bool { return !p.Running() })
		require.True(tr.t, p.Cmd.ProcessState.Success(), "the program ended with "+p.Cmd.ProcessState.String())
	}
	require.NoError(tr.t, tr.read())
}

// awaitRefusal checks that the first call fails, and that its error names the remedy. If that call
// creates the client, the error ends the program before it writes to the journal.
func (tr *trial) awaitRefusal() {
	p := tr.processes[0]
	var failure string
	kit.WaitFor(tr.t, "the first call fails", func() bool {
		running := p.Running()
		err := tr.read()
		require.Nil(tr.t, tr.journal.holder, "the first call succeeded, instead of naming "+tr.refusal)
		if err != nil {
			require.ErrorIs(tr.t, err, errCallFailed)
			failure = err.Error()
			return true
		}
		failure = p.Output()
		return !running
	})
	require.Contains(tr.t, failure, tr.refusal, "the error does not name "+tr.refusal+": "+failure)
	tr.t.Log(failure)
}
