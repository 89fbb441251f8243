//go:build linux && root

package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit/servers"
	"github.com/lockd-io/lockd/test/kit/systemd"
)

// A site is a cluster, and a systemd whose units use it.
type site struct {
	*systemd.Manager
	cluster *servers.Lockd
}

func newSite(t *testing.T) *site {
	t.Helper()
	s := &site{cluster: servers.StartLockd(t, 1)}
	s.Manager = systemd.Start(t, "LOCKD_ENDPOINTS="+s.cluster.Nodes[0].Address)
	return s
}

// A host is one copy of a unit.
type host struct {
	*systemd.Unit
	dir string // its working directory
}

// install changes the paths in a shipped service, so that its command is the given script. A job
// also gets the time zone where it is now past 04:00, which is within its window.
func (s *site) install(t *testing.T, file systemd.File, name, script string) *host {
	t.Helper()
	h := &host{Unit: s.Install(t, file, name), dir: t.TempDir()}
	require.NoError(t, os.Chmod(h.dir, 0o755)) // the daemon gives up root
	command := filepath.Join(h.dir, "command")
	require.NoError(t, os.WriteFile(command, []byte(script), 0o600))
	start := regexp.MustCompile(`(?m)^ExecStart=.* -- `).FindString(file.Text(t))
	start = strings.Replace(start, "/usr/bin/lockd", s.cluster.Binary, 1) + "/bin/sh " + command
	hoursWest := (time.Now().UTC().Hour()-4+12)%24 - 12
	start = strings.Replace(start, "--schedule", fmt.Sprintf("--tz Etc/GMT%+d --schedule", hoursWest), 1)
	h.DropIn(t, "[Service]", "WorkingDirectory="+h.dir, "ExecStart=", start)
	return h
}

func (s *site) installDaemon(t *testing.T, name string) *host {
	t.Helper()
	daemon, err := filepath.Abs("testdata/daemon.py")
	require.NoError(t, err)
	return s.install(t, systemd.Daemon, name, "exec /usr/bin/python3 "+daemon)
}

func (s *site) startDaemon(t *testing.T, name string) *host {
	t.Helper()
	h := s.installDaemon(t, name)
	h.Do(t, "start")
	return h
}

// set creates a file that the command looks for.
func (h *host) set(t *testing.T, name string) (unset func()) {
	t.Helper()
	path := filepath.Join(h.dir, name)
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	return func() { require.NoError(t, os.Remove(path)) }
}

// want checks properties, each NAME=VALUE.
func (h *host) want(t *testing.T, properties ...string) {
	t.Helper()
	for _, property := range properties {
		name, _, _ := strings.Cut(property, "=")
		require.Equal(t, property, name+"="+h.Show(t, name), h.Name)
	}
}
