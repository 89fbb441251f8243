//go:build external

package redis_test

import (
	"context"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	_ "github.com/lockd-io/lockd/lockapi/redis"
	"github.com/lockd-io/lockd/test/kit/porttest"
	"github.com/lockd-io/lockd/test/kit/redistest"
)

// A server is a test's redis-server, with its own directory.
type server struct {
	t         *testing.T
	address   string
	dir       string
	arguments []string
	process   *exec.Cmd
	client    *redis.Client
	isNew     bool // it starts without a token counter
}

func freePort(t *testing.T) string { return strconv.Itoa(porttest.Port(t)) }

// startServer starts redis-server, and stops it when the test ends. It has an append-only file and
// a token counter, so that it grants locks at once.
func startServer(t *testing.T, arguments ...string) *server {
	t.Helper()
	return launch(t, append([]string{"--save", "", "--appendonly", "yes", "--appendfsync", "no"}, arguments...))
}

// startNewServer is startServer without a counter, for a test that lists the keys.
func startNewServer(t *testing.T, arguments ...string) *server {
	t.Helper()
	s := startServer(t, arguments...)
	s.client.Del(t.Context(), "lockd:token") // a Cluster refuses that, and has none
	return s
}

// launch starts redis-server on a port of its own.
func launch(t *testing.T, arguments []string) *server {
	t.Helper()
	port := freePort(t)
	s := &server{t: t, address: "127.0.0.1:" + port, dir: t.TempDir()}
	s.arguments = append(arguments, "--port", port, "--bind", "127.0.0.1", "--dir", s.dir)
	s.client = redis.NewClient(&redis.Options{Addr: s.address})
	t.Cleanup(func() { _ = s.client.Close() })
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	s.t.Helper()
	redistest.DeleteAppendOnlyFile(s.t, s.dir)
	s.process = exec.Command("redis-server", s.arguments...)
	var log strings.Builder
	s.process.Stdout, s.process.Stderr = &log, &log
	if err := s.process.Start(); err != nil {
		s.t.Fatalf("%v; make deps installs it", err)
	}
	for began := time.Now(); s.client.Ping(context.Background()).Err() != nil; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 30*time.Second {
			s.stop()
			s.t.Fatalf("redis-server at %s does not answer:\n%s", s.address, log.String())
		}
	}
	if !s.isNew {
		redistest.CreateCounter(s.client, "")
	}
}

// stop kills the server, which loses all its data.
func (s *server) stop() {
	_ = s.process.Process.Kill()
	_ = s.process.Wait()
}

func (s *server) url() string { return "redis://" + s.address }
