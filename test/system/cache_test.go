//go:build root

package system

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

// TestCachingProgram caches the locks that its arguments name, and tries the first one again on
// SIGUSR1. Other tests run it.
func TestCachingProgram(t *testing.T) {
	args := strings.Fields(os.Getenv(holderEnv))
	if len(args) == 0 {
		return // not running as that program
	}
	again := make(chan os.Signal, 1)
	signal.Notify(again, syscall.SIGUSR1)
	client, err := lockapi.Open(t.Context(), args[0], lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	cacheLocks(t, client, args[1:]...)
	fmt.Println("cached")
	<-again
	_, err = client.Mutex(args[1]).WithCache(time.Hour).TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
}

// cacheLocks leaves these locks in a client's cache, unused.
func cacheLocks(t *testing.T, client *lockapi.Client, names ...string) {
	t.Helper()
	kit.WaitFor(t, "the locks are cached", func() bool {
		for _, name := range names {
			require.NoError(t, cycle(t.Context(), client.Mutex(name).WithCache(time.Hour).Acquire))
		}
		return client.CacheStats().Cached == len(names)
	})
}

// startCaching starts TestCachingProgram, and waits until it has cached the locks.
func startCaching(t *testing.T, url string, names ...string) *process {
	t.Helper()
	cmd := exec.Command(os.Args[0], "-test.run=^TestCachingProgram$")
	cmd.Env = append(os.Environ(), holderEnv+"="+url+" "+strings.Join(names, " "))
	p := start(t, cmd)
	p.awaitOutput(t, "cached")
	return p
}

// requireNotCached resumes that program, whose first lock another client holds by now. Its try
// races with the events that it has missed.
func (p *process) requireNotCached(t *testing.T) {
	t.Helper()
	p.Signal(syscall.SIGUSR1)
	p.Signal(syscall.SIGCONT)
	p.requireExit(t, 0)
}

// tryTimed acquires a lock without waiting, and logs how long that took.
func tryTimed(t *testing.T, client *lockapi.Client, name string) {
	t.Helper()
	began := time.Now()
	_, err := client.Mutex(name).TryAcquire(t.Context())
	require.NoError(t, err, name)
	t.Logf("%s: acquired in %v", name, time.Since(began))
}

// A try gets an unused lock, whether the process that has cached it is running, dead or stopped.
func TestCachedLockOfAnotherProcess(t *testing.T) {
	t.Parallel()
	for scheme, location := range map[string]func(*testing.T) string{
		"lockd": func(t *testing.T) string { return startNode(t).Address }, "local": (*testing.T).TempDir,
	} {
		t.Run(scheme, func(t *testing.T) {
			t.Parallel()
			url := scheme + "://" + location(t)
			client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
			require.NoError(t, err)
			defer client.Close(t.Context())
			holder := startCaching(t, url, "stopped", "running")
			startCaching(t, url, "killed").Kill()
			tryTimed(t, client, "killed")
			tryTimed(t, client, "running")
			kit.WaitFor(t, "it stops outside local://'s order lock", func() bool {
				holder.Signal(syscall.SIGCONT)
				holder.stop(t)
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				_, err := client.Inspect(ctx, "stopped")
				return err == nil
			})
			tryTimed(t, client, "stopped")
			holder.requireNotCached(t)
		})
	}
}

// The nodes fail between a recall and the holder's response.
func TestRecallOutlivesNodes(t *testing.T) {
	t.Parallel()
	c := startCluster(t, "--snapshot-interval", "100ms", "--trailing-logs", "1")
	client := c.client(t, lockapi.Options{TTL: time.Minute})
	recall := func(name string, fail func()) {
		holder := startCaching(t, "lockd://"+c.endpoints(), name)
		holder.stop(t)
		waiter := client.Mutex(name).AcquireAsync(t.Context())
		_, _ = waiter.Position(t.Context()) // once it responds, the lock has been recalled
		fail()
		began := time.Now()
		if name == "election" { // the other holder stays stopped, so the deadline must survive
			holder.Signal(syscall.SIGCONT)
		}
		_, err := waiter.Result()
		require.NoError(t, err)
		t.Logf("%s: acquired %v afterwards", name, time.Since(began))
		holder.requireNotCached(t)
	}
	recall("election", func() {
		leader := c.leader()
		leader.Kill()
		leader.boot()
	})
	recall("restart", func() {
		recalled := statusOf(t, c.leader().Address).AppliedIndex
		for _, n := range c.nodes {
			kit.WaitFor(t, n.ID+" has a snapshot of the recall", func() bool {
				require.NoError(t, cycle(t.Context(), client.Mutex("other").Acquire))
				return n.hasSnapshot(recalled)
			})
		}
		c.all().Kill()
		c.bootAll()
	})
}

// With a policy, a try in any protocol gets the unused lock of a stopped process, although the wait
// is longer than a request without a session may usually take. A lock in use stays with its holder.
func TestCachedLockInEveryProtocol(t *testing.T) {
	dir := t.TempDir()
	file, policy := filepath.Join(dir, "token"), filepath.Join(dir, "policy.yaml")
	writeFile(t, policy, "identities: [{name: app, auth-tokens: ["+newAuthToken(t, file)+
		"], rules: [{prefix: '', rights: [acquire]}]}]\n")
	t.Parallel()
	n, token := startNode(t, "--policy", policy), strings.TrimSpace(readFile(t, file))
	url, tries := "lockd://"+n.Address+"?auth-token-file="+file, triesOf(t, n, file, token)
	client, err := lockapi.Open(t.Context(), url, lockapi.Options{})
	require.NoError(t, err)
	defer client.Close(t.Context())
	startCaching(t, url, slices.Collect(maps.Keys(tries))...).stop(t)
	var all sync.WaitGroup
	for name, try := range tries {
		used, err := client.Mutex(name + "-used").WithCache(time.Hour).Acquire(t.Context())
		require.NoError(t, err)
		all.Go(func() {
			if acquired := try(used.Name); !used.Valid() {
				t.Errorf("after a try of %s, the holder has lost its lock: %v", name, used.Err())
			} else if acquired {
				t.Errorf("two holders: %s acquires a lock that is in use", name)
			}
			began := time.Now()
			if !try(name) {
				t.Errorf("%s does not acquire an unused lock", name)
			}
			t.Logf("%s: %v", name, time.Since(began))
		})
	}
	all.Wait()
}

// triesOf returns a function for each protocol that reports whether it has acquired a lock without
// waiting. They retry requests that a node on a busy host has rejected as late.
func triesOf(t *testing.T, n *node, authTokenFile, token string) map[string]func(name string) bool {
	bearer := "Authorization: Bearer " + token
	output := func(args ...string) string {
		return retryLate(t, func() string {
			cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
			cmd.Env = append(os.Environ(), "LOCKD_ENDPOINTS="+n.Address, "LOCKD_AUTH_TOKEN_FILE="+authTokenFile)
			text, _ := cmd.CombinedOutput()
			return fmt.Sprintf("%s#exit %d", text, cmd.ProcessState.ExitCode())
		})
	}
	http := func(path, body string, headers ...string) bool {
		args := curlArgs(n, path, body, append([]string{bearer}, headers...)...)
		return strings.Contains(output(append([]string{"curl"}, args...)...), "#200")
	}
	etcd, err := clientv3.New(clientv3.Config{
		Endpoints: []string{n.Address}, Username: "app", Password: token, Logger: zap.NewNop(),
	})
	require.NoError(t, err)
	t.Cleanup(func() { _ = etcd.Close() })
	lease, err := concurrency.NewSession(etcd)
	require.NoError(t, err)
	const hold = `{"max_hold_ms":60000}`
	return map[string]func(string) bool{
		"run": func(name string) bool {
			return strings.HasSuffix(output(binary, "run", "--wait", "0", name, "--", "true"), "#exit 0")
		},
		"hold": func(name string) bool {
			return strings.HasSuffix(output(binary, "hold", name, "--hold-key", "key"), "#exit 0")
		},
		"http": func(name string) bool { return http("/v1/locks/"+name+"/acquire", hold) },
		"keyed": func(name string) bool {
			return http("/v1/locks/"+name+"/acquire", hold, "Idempotency-Key: "+name)
		},
		"terraform": func(name string) bool { return http("/v1/terraform/"+name, `{"ID":"1"}`, "-X", "LOCK") },
		"redis": func(name string) bool {
			return strings.HasPrefix(output("redis-cli", "--no-auth-warning", "-u", "redis://app:"+token+"@"+n.Address,
				"SET", name, "v", "NX"), "OK")
		},
		"etcd": func(name string) (acquired bool) {
			err := concurrency.NewMutex(lease, name).TryLock(t.Context())
			if err != nil && !errors.Is(err, concurrency.ErrLocked) {
				t.Errorf("try %s: %v", name, err)
			}
			return err == nil
		},
	}
}
