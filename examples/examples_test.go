//go:build linux

// Package examples_test runs the example programs as a reader would, and checks their output.
package examples_test

import (
	"bufio"
	"context"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/local"
	_ "github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/markdown"
	"github.com/lockd-io/lockd/test/kit/servers"
)

// waitTimeout bounds every wait for an expected event.
const waitTimeout = time.Minute

// binaries is the directory for the built examples. TestMain sets it.
var binaries string

func TestMain(m *testing.M) {
	var err error
	if binaries, err = os.MkdirTemp("", "examples"); err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(binaries)
	m.Run()
}

var buildExamples = sync.OnceValues(func() ([]byte, error) {
	return exec.Command("go", "build", "-ldflags=-s -w", "-o", binaries, // links faster without symbols
		"./twobackends", "./nightly", "./printer", "./embed", "./fleet", "./farm").CombinedOutput()
})

// command returns a command that runs an example, lockd or lockd-jepsen.
func command(t *testing.T, name string, args ...string) *exec.Cmd {
	t.Helper()
	switch name {
	case "lockd":
		return exec.Command(servers.Program(t), args...)
	case "lockd-jepsen":
		return exec.Command(servers.Jepsen(t), args...)
	}
	out, err := buildExamples()
	require.NoError(t, err, string(out))
	return exec.Command(filepath.Join(binaries, name), args...)
}

// A process is a running example.
type process struct {
	t      *testing.T
	cmd    *exec.Cmd
	lines  *bufio.Scanner // standard output
	stderr kit.LogBuffer
}

// start starts an example, and kills it at the end of the test.
func start(t *testing.T, name string, args ...string) *process {
	t.Helper()
	return startCommand(t, command(t, name, args...))
}

func startCommand(t *testing.T, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{t: t, cmd: cmd}
	p.cmd.Stderr = &p.stderr
	out, err := p.cmd.StdoutPipe()
	require.NoError(t, err)
	p.lines = bufio.NewScanner(out)
	require.NoError(t, p.cmd.Start())
	t.Cleanup(func() {
		p.kill()
		_ = p.cmd.Wait()
	})
	return p
}

func (p *process) kill() { _ = p.cmd.Process.Kill() }

// await reads up to the line that starts with want, and returns the rest of that line.
func (p *process) await(want string) string {
	p.t.Helper()
	defer time.AfterFunc(waitTimeout, p.kill).Stop()
	var before []string
	for p.lines.Scan() {
		if rest, found := strings.CutPrefix(p.lines.Text(), want); found {
			return rest
		}
		before = append(before, p.lines.Text())
	}
	_ = p.cmd.Wait()
	p.t.Fatalf("%v ended without %q: %q\n%s", p.cmd.Args, want, before, &p.stderr)
	return ""
}

// end waits for the process to exit and returns its remaining output.
func (p *process) end() (lines []string, err error) {
	defer time.AfterFunc(waitTimeout, p.kill).Stop()
	for p.lines.Scan() {
		lines = append(lines, p.lines.Text())
	}
	return lines, p.cmd.Wait()
}

// success is end for a process that must succeed.
func (p *process) success() []string {
	p.t.Helper()
	lines, err := p.end()
	if err != nil {
		p.t.Errorf("%v: got %v\n%s\nwant no error", p.cmd.Args, err, &p.stderr)
	}
	return lines
}

func (p *process) signal(s syscall.Signal) {
	p.t.Helper()
	require.NoError(p.t, p.cmd.Process.Signal(s))
}

// serve starts a cluster of one node, and returns its process and its URL.
func serve(t *testing.T) (node *process, url string) {
	t.Helper()
	node = start(t, "lockd", "serve", "--node-id=n1", "--data-dir", t.TempDir(), "--listen=127.0.0.1:0",
		"--bootstrap-expect=1", "--bootstrap-wait=1ms")
	return node, "lockd://" + node.await("ready node=n1 listen=")
}

// everywhere runs a test with host-local locks and with a cluster.
func everywhere(t *testing.T, test func(t *testing.T, url string)) {
	t.Parallel()
	t.Run("local", func(t *testing.T) {
		t.Parallel()
		test(t, "local://"+t.TempDir())
	})
	t.Run("lockd", func(t *testing.T) {
		t.Parallel()
		_, url := serve(t)
		test(t, url)
	})
}

// open returns a client for the test itself.
func open(t *testing.T, url string) *lockapi.Client {
	t.Helper()
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		assert.NoError(t, client.Close(ctx))
	})
	return client
}

// hold acquires a lock, so that examples must wait for it.
func hold(t *testing.T, client *lockapi.Client, name string) *lockapi.Grant {
	t.Helper()
	grant, err := client.Mutex(name).TryAcquire(t.Context())
	require.NoError(t, err)
	return grant
}

// awaitWaits waits until n acquires wait for the lock.
func awaitWaits(t *testing.T, client *lockapi.Client, name string, n uint32) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); ; time.Sleep(10 * time.Millisecond) {
		view, err := client.Inspect(t.Context(), name)
		switch {
		case err != nil:
			t.Fatalf("got %v; want no error", err)
		case view.WaiterCount == int(n):
			return
		case time.Now().After(deadline):
			t.Fatalf("%d wait for %s, not %d", view.WaiterCount, name, n)
		}
	}
}

func release(t *testing.T, grant *lockapi.Grant) {
	t.Helper()
	require.NoError(t, grant.Release(t.Context()))
}

// wantFile checks the content of a file.
func wantFile(t *testing.T, path, want string) {
	t.Helper()
	if got, err := os.ReadFile(path); err != nil || string(got) != want {
		t.Errorf("%s: got %q, %v; want %q", path, got, err, want)
	}
}

// README.md lists every example, with a command that also appears in the program's comment.
func TestReadmeListsEveryExample(t *testing.T) {
	table := markdown.Read(t, "README.md").Rows("goal", "program", "try it")
	programs, err := filepath.Glob("*/main.go")
	if err != nil || len(programs) == 0 {
		t.Fatalf("got %v, %v; want some programs", programs, err)
	}
	for _, program := range programs {
		source, err := os.ReadFile(program)
		require.NoError(t, err)
		comment, _, _ := strings.Cut(string(source), "package main")
		rows := 0
		for _, row := range table {
			if !strings.Contains(row[1], "("+program+")") {
				continue
			}
			rows++
			if command := strings.Trim(row[2], "`"); command == "" || !strings.Contains(comment, command) {
				t.Errorf("%s does not have the command of %s", program, row)
			}
		}
		if rows == 0 {
			t.Errorf("README.md does not list %s", program)
		}
	}
}

// Three processes start together. One writes the report, and the other two find it.
func TestNightly(t *testing.T) {
	kit.Large(t)
	everywhere(t, func(t *testing.T, url string) {
		file, client := filepath.Join(t.TempDir(), "report"), open(t, url)
		held := hold(t, client, "nightly-report")
		all := []*process{start(t, "nightly", url, file), start(t, "nightly", url, file), start(t, "nightly", url, file)}
		awaitWaits(t, client, "nightly-report", 3)
		release(t, held)
		var lines []string
		for _, p := range all {
			lines = append(lines, p.success()...)
		}
		slices.Sort(lines)
		found := "another process has written " + file
		if want := []string{found, found, "working on " + file, "wrote " + file}; !slices.Equal(lines, want) {
			t.Errorf("got %q; want %q", lines, want)
		}
		wantFile(t, file, "42 orders\n")
	})
}

// The same program works alone, in memory.
func TestNightlyAlone(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	file := filepath.Join(t.TempDir(), "report")
	start(t, "nightly", "mem://demo", file).success()
	wantFile(t, file, "42 orders\n")
}

// A process waits for both printers, takes the one that becomes free, and leaves the other's queue.
func TestPrinter(t *testing.T) {
	kit.Large(t)
	everywhere(t, func(t *testing.T, url string) {
		client := open(t, url)
		hold(t, client, "printer/left")
		right := hold(t, client, "printer/right")
		p := start(t, "printer", url, "1000")
		p.await("waiting: number 1 for the left printer, number 1 for the right one")
		release(t, right)
		p.await("printer/right: page 1 of 1000")
		awaitWaits(t, client, "printer/left", 0)
		p.signal(syscall.SIGINT)
		if lines, err := p.end(); err == nil || !strings.Contains(p.stderr.String(), "interrupt") {
			t.Errorf("%v after %d pages: %s", err, len(lines), &p.stderr)
		}
		release(t, hold(t, client, "printer/right")) // granted immediately
	})
}

// A process that loses its lock stops.
func TestPrinterLost(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	node, url := serve(t)
	p := start(t, "printer", url, "1000")
	p.await("printer/")
	node.signal(syscall.SIGKILL)
	if lines, err := p.end(); err == nil || !strings.Contains(p.stderr.String(), lockapi.ErrLost.Error()) {
		t.Errorf("%v after %d pages: %s", err, len(lines), &p.stderr)
	}
}

// Two hosts back up concurrently, one of them twice. Each backup gets its own number.
func TestTwoBackends(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	_, cluster := serve(t)
	here, there := "local://"+t.TempDir(), "local://"+t.TempDir()
	archive := filepath.Join(t.TempDir(), "archive")
	machine, all := open(t, here), open(t, cluster)
	held := hold(t, all, "archive")
	processes := []*process{
		start(t, "twobackends", here, cluster, archive), start(t, "twobackends", here, cluster, archive),
		start(t, "twobackends", there, cluster, archive),
	}
	awaitWaits(t, machine, "data", 1)
	awaitWaits(t, all, "archive", 2)
	release(t, held)
	for _, p := range processes {
		p.success()
	}
	wantFile(t, archive, "backup 1\nbackup 2\nbackup 3\n")
}

// The cluster stalls for longer than the lease, while a backup reads its archive from a pipe.
func TestTwoBackendsAfterAnOutage(t *testing.T) {
	kit.Large(t)
	t.Parallel()
	node, cluster := serve(t)
	archive := filepath.Join(t.TempDir(), "archive")
	require.NoError(t, syscall.Mkfifo(archive, 0o600))
	p := start(t, "twobackends", "local://"+t.TempDir(), cluster, archive)
	pipe, err := os.OpenFile(archive, os.O_WRONLY, 0) // returns once the backup has its locks
	require.NoError(t, err)
	client := open(t, cluster)
	witness := hold(t, client, "witness") // its lease ends no earlier than the backup's
	node.signal(syscall.SIGSTOP)
	<-witness.Done()
	node.signal(syscall.SIGCONT)

	expires, renewals := time.Hour, 0
	kit.WaitFor(t, "the backup has renewed twice", func() bool {
		holders, err := client.Mutex("archive").Holders(t.Context())
		require.NoError(t, err)
		require.Len(t, holders, 1)
		if holders[0].Expires > expires+time.Second {
			renewals++
		}
		expires = holders[0].Expires
		return renewals >= 2
	})
	require.NoError(t, os.Remove(archive))
	require.NoError(t, pipe.Close())
	p.success()
	wantFile(t, archive, "backup 1\n")
}
