//go:build system

package redis_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	_ "github.com/lockd-io/lockd/lockapi/redis"
)

// A server is a test's redis-server, with its own directory.
type server struct {
	t         *testing.T
	address   string
	arguments []string
	process   *exec.Cmd
	client    *redis.Client
}

// testContext returns a context that expires only if the test hangs.
func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// freePort returns an unused port below the ephemeral range, so that it is still free when a server
// starts or restarts.
func freePort(t *testing.T) string {
	t.Helper()
	for {
		port := strconv.Itoa(10000 + rand.IntN(10000))
		free, err := net.Listen("tcp", "127.0.0.1:"+port)
		if err == nil {
			_ = free.Close()
			return port
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			t.Fatal(err)
		}
	}
}

// startServer starts redis-server without persistence, and stops it when the test ends.
func startServer(t *testing.T, arguments ...string) *server {
	t.Helper()
	return launch(t, append([]string{"--save", "", "--appendonly", "no"}, arguments...))
}

// launch starts redis-server on a port of its own.
func launch(t *testing.T, arguments []string) *server {
	t.Helper()
	port := freePort(t)
	s := &server{t: t, address: "127.0.0.1:" + port}
	s.arguments = append(arguments, "--port", port, "--bind", "127.0.0.1", "--dir", t.TempDir())
	s.client = redis.NewClient(&redis.Options{Addr: s.address})
	t.Cleanup(func() { _ = s.client.Close() })
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *server) start() {
	s.t.Helper()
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
}

// stop kills the server, which loses all its data.
func (s *server) stop() {
	_ = s.process.Process.Kill()
	_ = s.process.Wait()
}

func (s *server) signal(what os.Signal) {
	s.t.Helper()
	if err := s.process.Process.Signal(what); err != nil {
		s.t.Fatal(err)
	}
}

func (s *server) url() string { return "redis://" + s.address }

// open returns a backend that acts as a separate process.
func open(t *testing.T, url string) backend.Backend {
	t.Helper()
	b, err := backend.Open(t.Context(), url)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := b.Close(); err != nil {
			t.Errorf("close: %v", err)
		}
	})
	return b
}

// user returns a client with its own backend.
func user(t *testing.T, url string, o lockapi.Options) *lockapi.Client {
	t.Helper()
	c, err := lockapi.New(open(t, url), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // runs before the backend's cleanup
		ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
		defer cancel()
		_ = c.Close(ctx)
	})
	return c
}

// eventually waits for a condition.
func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	for ctx := testContext(t); !met(); time.Sleep(20 * time.Millisecond) {
		if ctx.Err() != nil {
			t.Fatalf("it never happens that %s", what)
		}
	}
}
