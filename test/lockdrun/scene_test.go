//go:build linux

package lockdrun

import (
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/job"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/console"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// These leave the tool seconds to start and to finish, even on a busy host.
const ttl, limit = 16 * time.Second, 8 * time.Second

// A scene is one run of a row. Its processes report through files in dir.
type scene struct {
	row
	script             string
	grace, stopTimeout time.Duration

	t         *testing.T
	dir, name string
	cluster   *servers.Lockd
	client    *lockapi.Client
	terminal  *console.Console
}

func newScene(t *testing.T, cluster *servers.Lockd, r row) *scene {
	if r.event == lostLease {
		cluster = servers.StartLockd(t, 1) // which the event kills
	}
	client, err := lockapi.Open(t.Context(), "lockd://"+cluster.Nodes.Endpoints(), lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close(context.Background()) })
	return &scene{
		row: r, script: script, grace: time.Hour,
		t: t, dir: t.TempDir(), name: rand.Text(), cluster: cluster, client: client,
	}
}

func (s *scene) commandLine() []string {
	words := []string{
		s.cluster.Binary, "run", "--config", os.DevNull, "--endpoints", s.cluster.Nodes.Endpoints(),
		"--ttl", ttl.String(), "--grace", s.grace.String(), "--job", s.name,
	}
	switch s.event {
	case maxRun:
		words = append(words, maxRun, limit.String())
	case onWanted:
		words = append(words, strings.Fields(onWanted)...)
	}
	words = append(words, s.name, "--")
	if s.command == "script" {
		words = append(words, "sh", "-c", s.script, "sh")
	}
	self, err := os.Executable()
	require.NoError(s.t, err)
	return append(words, self, toolArgument)
}

// enter types a command, whose words contain no single quotes, at a new terminal.
func (s *scene) enter(words []string, environment ...string) {
	s.terminal = console.New(s.t, "dash", append(environment, "DIR="+s.dir)...)
	s.terminal.Type(`cd "$DIR"; '` + strings.Join(words, "' '") + "'\n")
}

// causeEvent waits for the tool to start first. manage carries out a stop or a reload.
func (s *scene) causeEvent(manage func()) {
	kit.WaitFor(s.t, "the tool starts", func() bool {
		_, err := os.Stat(s.path("tool"))
		return err == nil
	})
	switch s.event {
	case stop, reload:
		manage()
	case ctrlC:
		s.terminal.Type(console.CtrlC)
	case hangup:
		s.terminal.HangUp()
	case onWanted:
		kit.WaitFor(s.t, "the run listens", func() bool {
			return exec.Command(s.cluster.Binary, "ask", "--endpoints", s.cluster.Nodes.Endpoints(), s.name).Run() == nil
		})
	case lostLease:
		s.cluster.Nodes.Kill()
	}
}

func (s *scene) path(file string) string { return filepath.Join(s.dir, file) }

// read returns the lines of a file, as the table lists them.
func (s *scene) read(file string) string {
	text, _ := os.ReadFile(s.path(file)) // the first line creates it
	return strings.Join(strings.Fields(string(text)), ", ")
}

func (s *scene) isHeld() bool { return slices.Contains(s.cluster.Held(s.t), s.name) }

func (s *scene) waiters() int {
	lock, err := s.client.Inspect(s.t.Context(), s.name)
	require.NoError(s.t, err)
	return len(lock.Waiters)
}

func (s *scene) awaitCode() string {
	kit.WaitFor(s.t, "the run ends", func() bool { return s.read("code") != "" })
	return s.read("code")
}

func (s *scene) awaitRecord() string {
	if node := s.cluster.Nodes[0]; !node.Running() {
		s.cluster.Restart(s.t, node)
	}
	var result job.Result
	kit.WaitFor(s.t, "the run is recorded", func() bool {
		info, err := s.client.InspectJob(s.t.Context(), s.name)
		require.NoError(s.t, err)
		result = info.Runs[0].Result
		return result != job.Running
	})
	return string(result)
}
