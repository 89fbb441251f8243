//go:build unix

// Package redistest runs a redis-server that tests can kill and restart.
package redistest

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/lockd-io/lockd/test/kit/porttest"
)

// startTimeout bounds the wait for a server to start.
const startTimeout = time.Minute

// A Server is a restartable redis-server on loopback, with its own directory.
type Server struct {
	// Address is its HOST:PORT.
	Address string
	// Client is connected to it.
	Client *redis.Client

	t         *testing.T
	program   string
	dir       string
	persist   bool
	arguments []string
	process   *exec.Cmd
	output    bytes.Buffer // read it only after Kill
}

// Start starts a server that stops when the test ends. If persist is set, its keys survive Kill.
// The arguments come first on its command line.
//
// It always has an append-only file and a token counter, so the Redis backend of any release grants
// locks at once, and with any TTL, unless its URL has a prefix. Without persist, that file is never
// fsynced, and Restart deletes it.
func Start(t *testing.T, persist bool, arguments ...string) *Server {
	t.Helper()
	return StartProgram(t, "redis-server", persist, arguments...)
}

// StartProgram is like Start, for any build of Redis or Valkey.
func StartProgram(t *testing.T, program string, persist bool, arguments ...string) *Server {
	t.Helper()
	s := &Server{
		Address: porttest.Address(t), t: t, program: program, dir: t.TempDir(), persist: persist, arguments: arguments,
	}
	var password string
	if i := slices.Index(arguments, "--requirepass"); i >= 0 {
		password = arguments[i+1]
	}
	s.Client = redis.NewClient(&redis.Options{
		Addr: s.Address, Password: password,
		MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
	})
	t.Cleanup(func() { _ = s.Client.Close() })
	s.Restart()
	t.Cleanup(s.Kill)
	return s
}

// URL returns the URL of database 0.
func (s *Server) URL() string { return "redis://" + s.Address + "/0" }

// Restart starts the server after Kill and waits until it responds.
func (s *Server) Restart() {
	s.t.Helper()
	_, port, _ := net.SplitHostPort(s.Address)
	s.process = exec.Command(s.program, s.arguments...)
	s.process.Args = append(s.process.Args,
		"--port", port, "--bind", "127.0.0.1", "--save", "", "--appendonly", "yes", "--dir", s.dir)
	if !s.persist {
		s.process.Args = append(s.process.Args, "--appendfsync", "no")
		DeleteAppendOnlyFile(s.t, s.dir)
	}
	s.process.Stdout, s.process.Stderr = &s.output, &s.output
	if err := s.process.Start(); err != nil {
		s.t.Fatalf("%v: install redis-server", err)
	}
	for began := time.Now(); s.Client.Ping(context.Background()).Err() != nil; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > startTimeout {
			s.Kill()
			s.t.Fatalf("redis-server on port %s does not respond:\n%s", port, s.output.String())
		}
	}
	CreateCounter(s.Client, "")
}

// CreateCounter makes a new server look like one that lockd has used with this prefix, so that the
// Redis backend does not wait. It ignores the refusal of a replica, a sentinel or a Cluster.
func CreateCounter(server *redis.Client, prefix string) {
	server.SetNX(context.Background(), prefix+"lockd:token", 0, 0)
}

// DeleteCounter undoes the CreateCounter of Start, for a test that lists all keys.
func DeleteCounter(server *redis.Client) { server.Del(context.Background(), "lockd:token") }

// DeleteAppendOnlyFile makes the stopped server in dir forget its keys.
func DeleteAppendOnlyFile(t *testing.T, dir string) {
	t.Helper()
	for _, name := range []string{"appendonlydir", "appendonly.aof"} { // since Redis 7, and before
		if err := os.RemoveAll(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// Kill ends the server with SIGKILL.
func (s *Server) Kill() { s.Stop(os.Kill) }

// Stop sends a signal, and waits for the server to exit.
func (s *Server) Stop(signal os.Signal) {
	_ = s.process.Process.Signal(signal)
	_ = s.process.Wait() // an error only reports the signal
}
