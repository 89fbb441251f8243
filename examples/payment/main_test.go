//go:build linux

package main

import (
	"bufio"
	"bytes"
	"context"
	"database/sql"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/fence"
)

// clerkVar makes the test binary run main.
const clerkVar = "PAYMENT_TEST_CLERK"

func TestMain(m *testing.M) {
	if os.Getenv(clerkVar) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// A clerk is a running program that has prompted for a decision.
type clerk struct {
	*exec.Cmd
	answer io.Writer
	output *bufio.Reader
	errors bytes.Buffer
}

func start(t *testing.T, url, database, name string) *clerk {
	t.Helper()
	c := &clerk{Cmd: exec.CommandContext(t.Context(), os.Args[0], url, database, name)}
	c.Env = append(os.Environ(), clerkVar+"=1")
	c.Stderr = &c.errors
	answer, err := c.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	output, err := c.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	c.answer, c.output = answer, bufio.NewReader(output)
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	if line, err := c.output.ReadString('\n'); !strings.HasPrefix(line, "Payment 7") {
		_ = c.Wait()
		t.Fatalf("%s: got %q, %v\n%s\nwant a text that starts with %q", name, line, err, &c.errors, "Payment 7")
	}
	return c
}

// decide enters a decision and waits for the program to exit.
func (c *clerk) decide(t *testing.T, decision string) (output string, err error) {
	t.Helper()
	if _, err := io.WriteString(c.answer, decision+"\n"); err != nil {
		t.Fatal(err)
	}
	rest, _ := io.ReadAll(c.output)
	return string(rest), c.Wait()
}

// pause stops a clerk. A process that is stopped during the few microseconds in which it locks the
// directory blocks all other processes, so pause retries until the directory is usable.
func (c *clerk) pause(t *testing.T, locks *lockapi.Client) {
	t.Helper()
	for {
		if err := c.Process.Signal(syscall.SIGSTOP); err != nil {
			t.Fatal(err)
		}
		if _, err := syscall.Wait4(c.Process.Pid, nil, syscall.WUNTRACED, nil); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		_, err := locks.Inspect(ctx, "payment/7")
		cancel()
		if err == nil {
			return
		}
		if err := c.Process.Signal(syscall.SIGCONT); err != nil {
			t.Fatal(err)
		}
	}
}

// Anna is paused while holding the lock, berta decides, and anna resumes: the row keeps berta's
// decision.
func TestPausedClerk(t *testing.T) {
	url, database := "local://"+t.TempDir(), filepath.Join(t.TempDir(), "payments.db")
	locks, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(t.Context())
	anna := start(t, url, database, "anna")
	anna.pause(t, locks)
	if output, err := start(t, url, database, "berta").decide(t, "no"); output != "stored: no\n" || err != nil {
		t.Errorf("berta: %q, %v", output, err)
	}
	if err := anna.Process.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	if output, err := anna.decide(t, "yes"); output != "" || err == nil ||
		!strings.Contains(anna.errors.String(), fence.ErrStale.Error()) {
		t.Errorf("anna: %q, %v\n%s", output, err, &anna.errors)
	}
	db, err := sql.Open("sqlite", "file:"+database)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	var decision string
	if err := db.QueryRow("SELECT decision FROM payments").Scan(&decision); err != nil || decision != "no by berta" {
		t.Errorf("got %q, %v; want %q", decision, err, "no by berta")
	}
}
