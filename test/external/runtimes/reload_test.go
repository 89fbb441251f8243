//go:build external && linux

package runtimes

import (
	"context"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// On SIGHUP, Gunicorn's master replaces its workers gracefully. A worker dies of that signal.
func TestGunicornReloadDropsNoRequest(t *testing.T) {
	const workers, reloads = 2, 10
	cluster, address := servers.StartLockd(t, 1), porttest.Address(t)
	cmd := exec.Command(cluster.Binary, "run", "--endpoints", cluster.Nodes.Endpoints(), "web", "--",
		cached(t, "web", "bin", "gunicorn"), "--workers", strconv.Itoa(workers), "--bind", address, "slow_app")
	cmd.Dir = "python"
	cmd.Env = append(os.Environ(), "PYTHONDONTWRITEBYTECODE=1", "HOME="+t.TempDir())
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // at a terminal, SIGHUP is a hangup
	run := servers.LaunchCmd(t, cmd)
	run.AwaitText(t, "Listening at")

	var load reloadLoad
	var callers sync.WaitGroup
	defer callers.Wait()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	for range 2 * workers {
		callers.Go(func() {
			for ctx.Err() == nil {
				load.request(address)
			}
		})
	}
	for round := range int64(reloads + 1) {
		if round > 0 {
			run.Signal(syscall.SIGHUP)
		}
		run.Await(t, "the new workers respond", func() bool { return load.workers.Load() >= (round+1)*workers })
	}
	stop()
	callers.Wait()
	t.Logf("%d of %d requests were served", load.served.Load(), load.sent.Load())
	assert.Equal(t, load.sent.Load(), load.served.Load())
	assert.Equal(t, []string{"web"}, cluster.Held(t))
}

// A reloadLoad counts requests, and the distinct workers that have served them.
type reloadLoad struct {
	sent, served, workers atomic.Int64
	pids                  sync.Map
}

func (l *reloadLoad) request(address string) {
	l.sent.Add(1)
	client := http.Client{Timeout: kit.WaitTimeout}
	response, err := client.Post("http://"+address, "", nil) // a GET might be retried
	if err != nil {
		return
	}
	defer response.Body.Close()
	pid, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		return
	}
	l.served.Add(1)
	if _, known := l.pids.LoadOrStore(string(pid), true); !known {
		l.workers.Add(1)
	}
}
