//go:build root

package system

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/fence"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
)

// A task is a section of docs/guide/tasks.md, with its code by language.
type task struct {
	title string
	code  map[string]string
}

// completeTasks returns each task of the page as it would run: after the first section, which
// connects. The last section connects in another way, so it is followed by the first task instead.
func completeTasks(t *testing.T, addresses *strings.Replacer) (tasks []task) {
	t.Helper()
	page := markdown.Read(t, "../../docs/guide/tasks.md")
	titles := page.Headings()[2:] // without the page's own, and the table of interfaces
	for _, title := range titles[1:] {
		connect, use := page.Section(titles[0]), page.Section(title)
		if title == titles[len(titles)-1] {
			connect, use = use, page.Section(titles[1])
		}
		code := make(map[string]string)
		for _, language := range []string{"sh", "go", "python", "js"} {
			if strings.Contains(use.Text(), "```"+language+"\n") { // some features are not in every language
				code[language] = addresses.Replace(connect.Sample(language) + use.Sample(language))
			}
		}
		tasks = append(tasks, task{title, code})
	}
	return tasks
}

// goSamples is a program that runs the sample whose title is its argument.
const goSamples = `package main
import (
	"context"; "errors"; "fmt"; "log"; "net/http"; "os"; "strings"; "time"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	_ "github.com/lockd-io/lockd/lockapi/local"
	"github.com/lockd-io/lockd/lockapi/manager"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)
func work(ctx context.Context) error { fmt.Println("working"); return ctx.Err() }
func main() {
	if err := map[string]func(ctx context.Context) error{%s}[os.Args[1]](context.Background()); err != nil {
		log.Fatal(err)
	}
}`

func buildGoSamples(t *testing.T, tasks []task) (program string) {
	t.Helper()
	var functions strings.Builder
	for _, task := range tasks {
		fmt.Fprintf(&functions, "%q: func(ctx context.Context) error {\n%s},\n", task.title, task.code["go"])
	}
	source := filepath.Join(t.TempDir(), "samples.go")
	writeFile(t, source, fmt.Sprintf(goSamples, &functions))
	return kit.Build(t, source)
}

// sampleDirectory returns a directory that has the script ./work, and both clients for import.
func sampleDirectory(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	clients, err := filepath.Abs("../../clients")
	require.NoError(t, err)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "node_modules"), 0o700))
	require.NoError(t, os.Symlink(filepath.Join(clients, "javascript"), filepath.Join(dir, "node_modules/lockd")))
	require.NoError(t, os.Symlink(filepath.Join(clients, "python/src/lockd"), filepath.Join(dir, "lockd")))
	writeScript(t, filepath.Join(dir, "work"), "echo working")
	return dir
}

// writeScript has another process write a shell script. A parallel test's fork could keep our own
// descriptor open, and executing the file would then fail with ETXTBSY.
func writeScript(t *testing.T, path, code string) {
	t.Helper()
	kit.Run(t, "sh", "-c", `printf '#!/bin/sh\n%s\n' "$1" >"$0" && chmod +x "$0"`, path, code)
}

// startAuthTokenNode starts a node that needs TLS and an auth token, and writes ca.pem and
// app.token to dir.
func startAuthTokenNode(t *testing.T, dir string) *node {
	t.Helper()
	authority := newCA(t)
	pair, err := authority.Node("n1", []string{"127.0.0.1"}, pki.Days(1))
	files := savePair(t, authority, pair, err)
	key, policy := filepath.Join(dir, "key"), filepath.Join(dir, "policy.yaml")
	writeFile(t, filepath.Join(dir, "ca.pem"), readFile(t, files.CA))
	writeFile(t, key, clusterKey)
	const identities = `identities: [{name: app, auth-tokens: ["%s"], rules: [{prefix: "", rights: [acquire]}]}]` + "\n"
	writeFile(t, policy, fmt.Sprintf(identities, newAuthToken(t, filepath.Join(dir, "app.token"))))
	return startNode(t, append(tlsArgs(files), "--cluster-key-file", key, "--policy", policy)...)
}

// Every sample in docs/guide/tasks.md, and the Python and JavaScript samples in the packages'
// READMEs, run against real nodes.
func TestSamples(t *testing.T) {
	t.Parallel()
	dir := sampleDirectory(t)
	plain, secure := startNode(t), startAuthTokenNode(t, dir)
	mustLockd(t, "hold", "deploy", "--endpoints", plain.Address)
	var writes atomic.Int32
	storage := httptest.NewServer(fence.Handler(
		http.HandlerFunc(func(http.ResponseWriter, *http.Request) { writes.Add(1) }),
		func(r *http.Request) string { return r.URL.Path }))
	defer storage.Close()

	run := func(what, want string, command ...string) {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+plain.Address,
			"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		p := start(t, cmd)
		if !p.assertExit(t, 0) || !strings.Contains(p.Stdout.String(), want) {
			t.Errorf("%s, with %s: want %q in\n%s", what, command[0], want, p.Stdout.String())
		}
	}
	runScripts := func(what, want string, code map[string]string) {
		if code["python"] != "" {
			run(what, want, "python3", "-B", "-c", "def work(): print('working')\n"+code["python"])
		}
		if code["js"] != "" {
			run(what, want, "node", "--input-type=module", "-e",
				"const work = async () => console.log('working');\n"+code["js"])
		}
	}
	tasks := completeTasks(t, strings.NewReplacer("10.0.0.1:7600", secure.Address, "http://storage", storage.URL,
		"/dev/shm/locks", t.TempDir()))
	program := buildGoSamples(t, tasks)
	for _, task := range tasks {
		want, special := map[string]string{"Fence a resource": "", "See who holds a lock": "held"}[task.title]
		if !special {
			want = "working"
		}
		if task.code["sh"] != "" {
			run(task.title, want, "sh", "-ec", task.code["sh"])
		}
		run(task.title, want, program, task.title)
		runScripts(task.title, want, task.code)
	}
	if n := writes.Load(); n != 4 {
		t.Errorf("the fenced resource accepted %d writes, want one for each language", n)
	}
	runScripts("the packages' READMEs", "token", map[string]string{
		"python": markdown.Read(t, "../../clients/python/README.md").Sample("python"),
		"js":     markdown.Read(t, "../../clients/javascript/README.md").Sample("js"),
	})
}

// The first samples that a reader meets run as they stand, and wait for each other.
func TestFirstSamples(t *testing.T) {
	t.Parallel()
	dir := sampleDirectory(t)
	require.NoError(t, os.Mkdir(filepath.Join(dir, "bin"), 0o700))
	require.NoError(t, os.Symlink(binary, filepath.Join(dir, "bin/lockd")))
	readme := markdown.Read(t, "../../README.md").Section("Take a lock")
	quickStart := markdown.Read(t, "../../docs/quickstart.md")
	source := filepath.Join(t.TempDir(), "demo.go")
	writeFile(t, source, quickStart.Sample("go"))
	commands := [][]string{
		{"sh", "-ec", readme.Sample("sh")},
		{"sh", "-ec", quickStart.Sample("sh")},
		{kit.Build(t, source)},
		{"python3", "-B", "-c", quickStart.Sample("python")},
		{"node", "--input-type=module", "-e", quickStart.Sample("js")},
	}

	c := startCluster(t)
	address := c.endpoints()
	mustLockd(t, "hold", "demo", "--endpoints", address)
	var samples []*process
	for _, command := range commands {
		cmd := exec.Command(command[0], command[1:]...)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+address, "PATH="+dir+"/bin:"+os.Getenv("PATH"))
		samples = append(samples, start(t, cmd))
	}
	c.awaitWaiters("demo", len(samples))
	mustLockd(t, "free", "demo", "--endpoints", address)
	for _, p := range samples {
		p.assertExit(t, 0)
		assert.Contains(t, p.Stdout.String()+p.Stderr.String(), "working with token")
	}
}
