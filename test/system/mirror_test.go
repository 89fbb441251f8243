//go:build root

package system

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// A mirrorGuide runs the commands of a section of the mirror's guide. Only the addresses differ.
type mirrorGuide struct {
	t         *testing.T
	redis     *redistest.Server
	endpoints string
	commands  []string // those that remain
}

func readMirrorGuide(t *testing.T, section string) *mirrorGuide {
	return &mirrorGuide{
		t:        t,
		redis:    redistest.Start(t, false),
		commands: markdown.Read(t, "../../docs/operate/redis-mirror.md").Section(section).Samples("sh"),
	}
}

func (g *mirrorGuide) next() string {
	command := strings.TrimSpace(g.commands[0])
	g.commands = g.commands[1:]
	_, port, _ := net.SplitHostPort(g.redis.Address)
	return strings.NewReplacer("127.0.0.1:6379", g.redis.Address, "redis-cli", "redis-cli -p "+port).Replace(command)
}

func (g *mirrorGuide) start(command string) *process {
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(os.Environ(),
		"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"), "LOCKD_ENDPOINTS="+g.endpoints, "TMPDIR="+g.t.TempDir())
	return start(g.t, cmd)
}

func (g *mirrorGuide) output(command string) string {
	g.t.Helper()
	p := g.start(command)
	p.requireExit(g.t, 0)
	return p.Stdout.String()
}

func TestMirrorGuideDev(t *testing.T) {
	t.Parallel()
	g := readMirrorGuide(t, "Try it")
	dev := g.start("exec " + g.next() + " --listen 127.0.0.1:0")
	dev.awaitOutput(t, "ready endpoints=")
	_, endpoints, _ := strings.Cut(dev.Stdout.String(), "ready endpoints=")
	g.endpoints = strings.TrimSpace(endpoints)
	read := g.next()
	kit.WaitFor(t, "the lock is published", func() bool { return strings.Contains(g.output(read), "mode\nexclusive\n") })
	require.Empty(t, g.commands)
}

// The next leader publishes the end of a lock that the failed leader had published as held, and
// lockd doctor reports when Redis is down.
func TestMirrorOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	server, ctx := redistest.Start(t, false), t.Context()
	c := startCluster(t, "--mirror", server.URL(), "--publish", "*")
	awaitPublished := func(holders string) {
		kit.WaitFor(t, holders+" holders are published", func() bool {
			return server.Client.HGet(ctx, "lockd:held:a", "holders").Val() == holders
		})
	}
	awaitDoctor := func(complains bool) {
		kit.WaitFor(t, "doctor's verdict on the mirror", func() bool {
			p := start(t, exec.Command(binary, "doctor", "--endpoints", c.endpoints()))
			p.wait(t) // a busy host causes other findings
			return p.Stdout.String() != "" && strings.Contains(p.Stdout.String(), "mirror") == complains
		})
	}
	grant, err := c.client(t, lockapi.Options{TTL: time.Minute}).Mutex("a").Acquire(ctx)
	require.NoError(t, err)
	awaitPublished("1")
	server.Kill()
	awaitDoctor(true)
	server.Restart()
	awaitDoctor(false)
	awaitPublished("1")

	c.leader().Kill()
	require.NoError(t, grant.Release(ctx))
	awaitPublished("0")
}
