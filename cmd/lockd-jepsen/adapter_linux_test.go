package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/netns"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// litterer is an adapter that grants everything, and with the argument "server" its server. Each of
// its processes leaves a temporary file and a daemon, and adds both PIDs and its TMPDIR to $SEEN.
const litterer = `
setsid env -i sleep 600 >/dev/null 2>&1 &
echo "$$ $! $(dirname "$(mktemp)")" >>"$SEEN"
[ "$1" != server ] || exec sleep 600
while read -r request; do
	echo "{\"id\":$((id += 1)),\"ok\":true,\"service\":{\"name\":\"litter\"$SERVERS}}"
done`

func TestAdapterLeavesOnlyItsOutput(t *testing.T) {
	kit.Large(t)
	for _, killed := range []bool{false, true} {
		t.Run(fmt.Sprint("killed=", killed), func(t *testing.T) {
			t.Parallel()
			dir, temporary := t.TempDir(), t.TempDir()
			require.NoError(t, os.WriteFile(filepath.Join(dir, "litter.sh"), []byte(litterer), 0o600))
			seen := filepath.Join(dir, "seen")
			env := append(os.Environ(), "TMPDIR="+temporary, "SEEN="+seen)
			fault, processes := "none", 4 // one describes the service
			if netns.Supported() == nil {
				processes++
				if _, err := exec.LookPath("faketime"); err == nil {
					fault = "all-clocks" // it also needs shared memory
				}
				env = append(env, `SERVERS=,"servers":1,"start":"exec sh litter.sh server"`)
			}
			cmd := exec.Command(servers.Jepsen(t), "adapter", "sh litter.sh", "--only", fault, "--ttl=500ms", "--out=out")
			cmd.Dir, cmd.Env = dir, env
			p, err := launcher.Start(cmd)
			require.NoError(t, err)
			t.Cleanup(p.Kill)
			var lines []string
			require.Eventually(t, func() bool {
				text, _ := os.ReadFile(seen) // it might not exist yet
				lines = strings.Split(strings.TrimSpace(string(text)), "\n")
				return len(lines) >= processes
			}, 2*time.Minute, 10*time.Millisecond, "%v%v", &p.Stdout, &p.Stderr)

			if killed {
				require.NoError(t, cmd.Process.Kill())
			}
			<-p.Exited()
			if killed { // the cleanup outlasts the program
				assert.Eventually(t, func() bool { return leftovers(temporary, lines) == nil }, time.Minute, 10*time.Millisecond)
			}
			assert.Empty(t, leftovers(temporary, lines))
			logs, err := filepath.Glob(filepath.Join(dir, "out", fault, "*"))
			require.NoError(t, err)
			assert.Len(t, logs, processes-1)
		})
	}
}

// leftovers returns the files, mounts, loop devices and processes that remain of a litterer.
func leftovers(temporary string, seen []string) (left []string) {
	left, _ = filepath.Glob(filepath.Join(temporary, "*"))
	tables, _ := filepath.Glob("/sys/block/loop*/loop/backing_file")
	for _, table := range append(tables, "/proc/mounts") {
		if text, _ := os.ReadFile(table); strings.Contains(string(text), temporary) {
			left = append(left, table)
		}
	}
	for _, line := range seen {
		fields := strings.Fields(line)
		for _, pid := range fields[:2] {
			if status, err := os.ReadFile("/proc/" + pid + "/status"); err == nil && !strings.Contains(string(status), "\tZ") {
				left = append(left, "process "+pid)
			}
		}
		shared, _ := filepath.Glob("/dev/shm/*" + filepath.Base(fields[2]) + "*")
		left = append(left, shared...)
	}
	return left
}
