//go:build external && linux

package queues

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/jackc/pgx/v5/pgxpool"
	_ "github.com/riverqueue/river" // keeps the dependencies of the sample in go.mod
	"github.com/riverqueue/river/riverdriver/riverpgxv5"
	"github.com/riverqueue/river/rivermigrate"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/installed"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
	"github.com/lockd-io/lockd/test/kit/servers"
)

const treeRoot = "../../../.."

// An application is a section of the guide, installed with its queue's server.
type application struct {
	dir              string
	env              []string
	producer, worker []string    // commands
	isDrained        func() bool // reports whether no message waits or runs
	lines            int         // of the samples, without blank ones

	// ignoresKills is set if a redelivery after a kill uses no attempt.
	ignoresKills bool
	// fetchesUnsafely is set if a killed worker can lose the one message that it is fetching.
	fetchesUnsafely bool
}

func guideSection(t *testing.T, heading string) markdown.Document {
	return markdown.Read(t, treeRoot+"/docs/guide/queues.md").Section(heading)
}

// addSample writes a sample. Each pair of strings is a wait in it, and a shorter one.
func (a *application) addSample(t *testing.T, name, code string, waits ...string) {
	for line := range strings.Lines(code) {
		if strings.TrimSpace(line) != "" {
			a.lines++
		}
	}
	for i := 0; i < len(waits); i += 2 {
		require.Contains(t, code, waits[i])
	}
	require.NoError(t, os.WriteFile(filepath.Join(a.dir, name), []byte(strings.NewReplacer(waits...).Replace(code)), 0o600))
}

func (a *application) addTestdata(t *testing.T, name string) {
	code, err := os.ReadFile(filepath.Join("testdata", name))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(a.dir, strings.TrimSuffix(name, ".txt")), code, 0o600))
}

func cached(t *testing.T, path ...string) string {
	found, err := installed.Cached(path...)
	require.NoError(t, err, "run .ci/deps queues")
	return found
}

func inTree(t *testing.T, path string) string {
	found, err := filepath.Abs(filepath.Join(treeRoot, path))
	require.NoError(t, err)
	return found
}

// startRedis returns a server's URL, and a function that reports whether none of the keys exists.
func startRedis(t *testing.T, keys ...string) (url string, isDrained func() bool) {
	server := redistest.Start(t, false)
	return server.URL(), func() bool {
		existing, err := server.Client.Exists(t.Context(), keys...).Result()
		return err == nil && existing == 0
	}
}

func installCelery(t *testing.T) *application {
	section := guideSection(t, "Celery")
	url, isDrained := startRedis(t, "celery", "unacked")
	a := &application{
		dir:       t.TempDir(),
		env:       []string{"REDIS_URL=" + url, "PYTHONDONTWRITEBYTECODE=1", "PYTHONPATH=" + inTree(t, "clients/python/src")},
		producer:  pythonProducer(t, "import exports", "exports.start_export"),
		worker:    celeryWorker(t, section),
		isDrained: isDrained, ignoresKills: true, fetchesUnsafely: true,
	}
	a.addTestdata(t, "myapp.py")
	a.addSample(t, "exports.py", section.Sample("python"), "countdown=5", "countdown=1",
		`"visibility_timeout": 300`, `"visibility_timeout": 20, "unacked_mutex_expire": 20`)
	return a
}

func pythonProducer(t *testing.T, imports, start string) []string {
	return []string{cached(t, "celery", "bin", "python"), "-c", imports + ", myapp; myapp.produce(" + start + ")"}
}

func celeryWorker(t *testing.T, section markdown.Document) []string {
	command := strings.Fields(section.Sample("sh"))
	command[0] = cached(t, "celery", "bin", command[0])
	return append(command, "--concurrency=3", "--loglevel=info", "--without-mingle", "--without-gossip")
}

func installBullMQ(t *testing.T) *application {
	section := guideSection(t, "BullMQ")
	url, isDrained := startRedis(t, "bull:exports:wait", "bull:exports:active", "bull:exports:delayed")
	a := &application{
		dir: t.TempDir(),
		env: []string{"REDIS_URL=" + url},
		producer: []string{"node", "--input-type=module", "-e",
			"import { startExport } from './exports.mjs'; import { produce } from './myapp.mjs'; await produce(startExport);"},
		worker:    strings.Fields(section.Sample("sh")),
		isDrained: isDrained,
	}
	modules := filepath.Join(a.dir, "node_modules")
	require.NoError(t, os.Mkdir(modules, 0o700))
	require.NoError(t, os.Symlink(cached(t, "bullmq", "node_modules", "bullmq"), filepath.Join(modules, "bullmq")))
	require.NoError(t, os.Symlink(inTree(t, "clients/javascript"), filepath.Join(modules, "lockd")))
	a.addTestdata(t, "myapp.mjs")
	samples := section.Samples("js")
	require.Len(t, samples, 2)
	a.addSample(t, "exports.mjs", samples[0], "backoff: 5000", "backoff: 1000")
	a.addSample(t, "worker.mjs", samples[1], "Date.now() + 5000", "Date.now() + 1000",
		"concurrency: 4", "concurrency: 4, lockDuration: 10_000, stalledInterval: 2000")
	return a
}

func installRiver(t *testing.T) *application {
	db := startPostgreSQL(t)
	migrator, err := rivermigrate.New(riverpgxv5.New(db), nil)
	require.NoError(t, err)
	_, err = migrator.Migrate(t.Context(), rivermigrate.DirectionUp, nil)
	require.NoError(t, err)

	dir := t.TempDir()
	program := filepath.Join(dir, "exports")
	a := &application{
		dir:      dir,
		env:      []string{"DATABASE_URL=" + db.Config().ConnString()},
		producer: []string{program, "produce"},
		worker:   []string{program},
		isDrained: func() bool {
			var left int
			err := db.QueryRow(t.Context(), "SELECT count(*) FROM river_job WHERE finalized_at IS NULL").Scan(&left)
			return err == nil && left == 0
		},
	}
	a.addTestdata(t, "myapp.go.txt")
	a.addSample(t, "exports.go", guideSection(t, "River").Sample("go"), "5 * time.Second", "time.Second",
		"5 * time.Minute", "20 * time.Second", "6 * time.Minute", "21 * time.Second")
	kit.Run(t, "go", "build", "-o", program, filepath.Join(dir, "exports.go"), filepath.Join(dir, "myapp.go"))
	return a
}

func startPostgreSQL(t *testing.T) *pgxpool.Pool {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/postgres")
	require.NotEmpty(t, found, "want Debian's PostgreSQL: run .ci/deps queues")
	data, err := os.MkdirTemp("", "postgresql") // other users cannot access t.TempDir
	require.NoError(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(data) })
	var user *syscall.Credential
	if os.Getuid() == 0 { // PostgreSQL refuses root
		const unprivileged = 65534
		user = &syscall.Credential{Uid: unprivileged, Gid: unprivileged}
		require.NoError(t, os.Chown(data, unprivileged, unprivileged))
	}
	command := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[0]), name), append(args, "-D", data)...)
		cmd.Dir = data
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
		return cmd
	}
	out, err := command("initdb", "--no-sync", "--auth=trust", "--username=test").CombinedOutput()
	require.NoError(t, err, string(out))
	port := porttest.Port(t)
	server := servers.LaunchCmd(t, command("postgres", "-F", "-h", "127.0.0.1", "-p", strconv.Itoa(port), "-k", data))
	t.Cleanup(server.Interrupt) // a killed server would leave its shared memory behind

	db, err := pgxpool.New(t.Context(), fmt.Sprintf("postgres://test@127.0.0.1:%d/postgres", port))
	require.NoError(t, err)
	t.Cleanup(db.Close)
	server.Await(t, "PostgreSQL accepts connections", func() bool { return db.Ping(t.Context()) == nil })
	return db
}
