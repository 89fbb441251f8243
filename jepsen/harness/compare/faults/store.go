package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/lockd-io/lockd/jepsen/harness"
)

// A store is a lock service together with a client library.
type store struct {
	name    string
	clients string // the value of -store for its clients
	harness.Service
	tokens bool          // whether its locks have fencing tokens
	ttl    time.Duration // of its locks
}

const (
	ttl     = time.Second
	etcdTTL = 2 * time.Second // the shortest that etcd grants with default settings
)

func stores(lockd, etcd string) []store {
	return []store{
		{"Redis", "redis", harness.Redis(1), false, ttl},
		{"Redis, append-only file", "redis", harness.Redis(1, "--appendonly", "yes"), false, ttl},
		{"Redlock, 5 servers", "redlock", harness.Redis(5), false, ttl},
		{"Redis, with lockapi", "lockapi-redis", harness.Redis(1), true, ttl},
		{"Redlock, 5 servers, with lockapi", "lockapi-redis", harness.Redis(5), true, ttl},
		{"etcd, 3 nodes", "etcd", harness.Etcd(etcd), true, etcdTTL},
		{"etcd, 3 nodes, with lockapi", "lockapi-etcd", harness.Etcd(etcd), true, etcdTTL},
		{"lockd, 3 nodes", "lockd", harness.Lockd(lockd, nil), true, ttl},
	}
}

func isRedis(s *harness.Server) bool { return s.Command[0] == "redis-server" }

// clockFile holds the number of seconds by which a server's wall clock is ahead.
func clockFile(s *harness.Server) string { return filepath.Join(s.Dir, "ahead") }

// withFakeClock gives each server a wall clock that follows its clockFile. Redis runs under
// libfaketime; for the Go programs, see build.
func withFakeClock(service harness.Service) harness.Service {
	configure := service.Configure
	service.Configure = func(s *harness.Server, all harness.Cluster) error {
		s.Env = []string{"FAKETIME_TIMESTAMP_FILE=" + clockFile(s)}
		err := errors.Join(configure(s, all), os.WriteFile(clockFile(s), []byte("+0\n"), 0o600))
		if err != nil || !isRedis(s) {
			return err
		}
		faketime, err := library("faketime/libfaketime.so.1", "faketime")
		// libfaketime allocates before jemalloc is initialized; this library provides glibc's
		// malloc.
		malloc, mallocErr := library("libc_malloc_debug.so.0", "libc6")
		s.Env = append(s.Env, "LD_PRELOAD="+faketime+" "+malloc, "FAKETIME_DONT_FAKE_MONOTONIC=1", "FAKETIME_NO_CACHE=1")
		return errors.Join(err, mallocErr)
	}
	return service
}

func library(name, debianPackage string) (string, error) {
	for _, pattern := range []string{"/usr/lib/*/", "/lib/*/", "/usr/lib/", "/usr/lib64/"} {
		if found, _ := filepath.Glob(pattern + name); len(found) > 0 {
			return found[0], nil
		}
	}
	return "", fmt.Errorf("%s not found: apt-get install %s", name, debianPackage)
}

// setClock puts a server's clock ahead of real time, and waits until the server reports that time.
func setClock(ctx context.Context, s *harness.Server, ahead time.Duration) error {
	if err := os.WriteFile(clockFile(s), fmt.Appendf(nil, "+%d\n", int(ahead.Seconds())), 0o600); err != nil {
		return err
	}
	return harness.Retry(ctx, func(ctx context.Context) error {
		now, err := serverTime(ctx, s)
		if offset := time.Until(now); err == nil && (offset-ahead).Abs() >= 2*time.Second {
			return fmt.Errorf("the clock of %s is %v ahead, want %v", s.Address, offset, ahead)
		}
		return err
	})
}

// serverTime reads a server's wall clock from Redis's TIME command or the HTTP Date header.
func serverTime(ctx context.Context, s *harness.Server) (time.Time, error) {
	if !isRedis(s) {
		response, err := (&http.Client{Timeout: time.Second}).Get("http://" + s.Address + "/healthz")
		if err != nil {
			return time.Time{}, err
		}
		defer response.Body.Close()
		return http.ParseTime(response.Header.Get("Date"))
	}
	r, err := harness.DialRedis(ctx, s.Address, "")
	if err != nil {
		return time.Time{}, err
	}
	defer r.Close()
	reply, err := r.Do("EVAL", "return redis.call('TIME')[1]", "0")
	seconds, _ := strconv.ParseInt(reply, 10, 64) // the caller rejects 0
	return time.Unix(seconds, 0), err
}
