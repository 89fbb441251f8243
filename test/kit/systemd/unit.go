//go:build unix

package systemd

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// A File is the name of a file in packaging/systemd.
type File string

// The shipped units.
const (
	Daemon File = "myapp.service"   // its command must send READY=1, as with systemd-notify --ready
	Job    File = "nightly.service" // "start" waits until its command has ended, unless --no-block
	Timer  File = "nightly.timer"   // starts the service with the same name
)

// Text returns the file's contents. The working directory must be in the repository.
func (f File) Text(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		text, err := os.ReadFile(filepath.Join(dir, "packaging", "systemd", string(f)))
		if err == nil {
			return string(text)
		}
		require.NotEqual(t, "/", dir, "cannot find packaging/systemd/%s", f)
		dir = filepath.Dir(dir)
	}
}

// A Unit is an installed copy of a shipped unit.
type Unit struct {
	Name string // with its suffix, such as .service

	manager *Manager
	dropIns int
}

// Install copies a shipped unit under a new name, without starting it. For a service, drop-ins
// capture the output and replace ExecStart with command, if given, which includes lockd's path.
func (m *Manager) Install(t *testing.T, file File, name string, command ...string) *Unit {
	t.Helper()
	u := &Unit{Name: name + filepath.Ext(string(file)), manager: m}
	m.write(t, u.Name, file.Text(t))
	if file == Timer {
		return u
	}
	lines := []string{"[Service]", "StandardOutput=append:" + u.outputPath()}
	if len(command) > 0 {
		lines = append(lines, "ExecStart=", "ExecStart="+quote(command))
	}
	u.DropIn(t, lines...)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("%s:\n%s", u.Name, u.Output())
		}
	})
	return u
}

// quote protects a command from systemd's word splitting, variables and specifiers.
func quote(command []string) string {
	var words []string
	for _, word := range command {
		words = append(words, strconv.Quote(word))
	}
	return strings.NewReplacer("$", "$$", "%", "%%").Replace(strings.Join(words, " "))
}

// DropIn adds settings to the unit. The first line names their section, such as [Service].
func (u *Unit) DropIn(t *testing.T, lines ...string) {
	t.Helper()
	u.dropIns++
	u.manager.write(t, fmt.Sprintf("%s.d/%03d.conf", u.Name, u.dropIns), strings.Join(lines, "\n")+"\n")
	u.manager.Systemctl(t, "daemon-reload")
}

// Do is Systemctl with the unit's name as the last argument.
func (u *Unit) Do(t *testing.T, args ...string) string {
	t.Helper()
	return u.manager.Systemctl(t, append(args, u.Name)...)
}

// Show returns a property, such as ActiveState, Result or StatusText. systemd forgets the
// ExecMainStatus of a unit that has ended, unless it has failed.
func (u *Unit) Show(t *testing.T, property string) string {
	t.Helper()
	return u.Do(t, "show", "--value", "--property", property)
}

// Await waits until a property begins with prefix.
func (u *Unit) Await(t *testing.T, property, prefix string) {
	t.Helper()
	kit.WaitFor(t, fmt.Sprintf("%s has %s=%s", u.Name, property, prefix), func() bool {
		return strings.HasPrefix(u.Show(t, property), prefix)
	})
}

// Output returns what all runs of the service have written to stdout and stderr.
func (u *Unit) Output() string {
	text, _ := os.ReadFile(u.outputPath()) // the first run creates it
	return string(text)
}

// AwaitOutput waits until Output contains text.
func (u *Unit) AwaitOutput(t *testing.T, text string) {
	t.Helper()
	kit.WaitFor(t, u.Name+" prints "+text, func() bool { return strings.Contains(u.Output(), text) })
}

func (u *Unit) outputPath() string { return filepath.Join(u.manager.dir, u.Name+".out") }
