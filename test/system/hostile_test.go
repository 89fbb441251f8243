//go:build root

package system

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/remote"
	"github.com/lockd-io/lockd/test/kit"
)

var hostileFor = flag.Duration("duration", 20*time.Second, "how long TestHostileClients sends hostile requests")

// Sixteen clients lock and count while another, restricted to its own names, sends anything that
// the protocols allow. No node exits, and no lock or increment is lost. The slowest cycle is only
// logged. The test uses all CPUs, so it runs alone.
func TestHostileClients(t *testing.T) {
	dir := t.TempDir()
	generator := kit.Build(t, "./hostile")
	policy := "identities:\n"
	for who, prefix := range map[string]string{"mallory": "m/", "worker": "w/"} {
		policy += fmt.Sprintf("  - {name: %s, auth-tokens: [%s], rules: [{prefix: %s, rights: [acquire]}]}\n",
			who, newAuthToken(t, filepath.Join(dir, who)), prefix)
	}
	writeFile(t, filepath.Join(dir, "policy.yaml"), policy)
	c := startCluster(t, "--policy", filepath.Join(dir, "policy.yaml"), "--audit-log", os.DevNull)

	ctx, stop := context.WithCancel(t.Context())
	var slowest atomic.Int64
	var cycles atomic.Int64
	var workers sync.WaitGroup
	counts := make([]int, 4) // each is guarded by a lock
	for i := range 16 {
		workers.Go(func() { countUnderLocks(ctx, t, c, filepath.Join(dir, "worker"), i%4, &counts[i%4], &cycles, &slowest) })
	}
	attack := start(t, exec.Command("nice", "-n", "19", generator, "-endpoints", c.endpoints(), "-auth-token-file",
		filepath.Join(dir, "mallory"),
		"-time", kit.Size(*hostileFor, 5*time.Second).String()))
	var slowestEver int64 // before the current minute
	for began, minutes := time.Now(), 1; attack.Running(); {
		time.Sleep(100 * time.Millisecond)
		if time.Since(began) >= time.Duration(minutes)*time.Minute {
			took := slowest.Swap(0)
			t.Logf("minute %d: the slowest cycle took %v; %d cycles so far; peak memory in MiB: %v",
				minutes, time.Duration(took).Round(time.Millisecond), cycles.Load(), memoryOf(c))
			slowestEver, minutes = max(slowestEver, took), minutes+1
		}
		for _, n := range c.nodes {
			if !n.Running() {
				t.Fatalf("%s has ended:\n%s", n.ID, tail(n.Stderr.String(), 30))
			}
		}
	}
	stop()
	workers.Wait()
	var report map[string]map[string]int64
	if err := json.Unmarshal([]byte(attack.Stdout.String()), &report); err != nil {
		t.Fatalf("got %v\n%s\nwant no error", err, attack.Stderr.String())
	}
	for name, p := range report {
		if p["requests"] == 0 {
			t.Errorf("%s: nothing was sent", name)
		}
	}
	total := int64(0)
	for _, n := range counts {
		total += int64(n)
	}
	if total != cycles.Load() {
		t.Errorf("%d cycles counted to %d", cycles.Load(), total)
	}
	t.Logf("hostile requests: %v", report)
	t.Logf("%d cycles, the slowest took %v; memory of the nodes in MiB: %v",
		total, time.Duration(max(slowestEver, slowest.Load())).Round(time.Millisecond), memoryOf(c))
}

// countUnderLocks increments a counter under a lock until ctx ends. Only the lock prevents lost
// increments.
func countUnderLocks(
	ctx context.Context, t *testing.T, c *cluster, token string, which int, count *int, cycles, slowest *atomic.Int64,
) {
	backend, err := remote.Open(strings.Split(c.endpoints(), ","), remote.Options{AuthTokenFile: token})
	if err != nil {
		t.Error(err)
		return
	}
	defer backend.Close()
	client, err := lockapi.New(backend, lockapi.Options{})
	if err != nil {
		t.Error(err)
		return
	}
	defer client.Close(context.WithoutCancel(ctx))
	for last := lockapi.Token(0); ctx.Err() == nil; {
		began := time.Now()
		grant, err := client.Mutex(fmt.Sprint("w/", which)).Acquire(context.WithoutCancel(ctx))
		if err != nil {
			t.Errorf("a worker was refused: %v", err)
			return
		}
		if grant.Token <= last {
			t.Errorf("token %v after %v", grant.Token, last)
		}
		last = grant.Token
		n := *count
		time.Sleep(time.Millisecond)
		*count = n + 1
		cycles.Add(1)
		if err := grant.Err(); err != nil {
			t.Errorf("a worker lost its lock: %v", err)
			return
		}
		if err := grant.Release(context.WithoutCancel(ctx)); err != nil {
			t.Errorf("a release failed: %v", err)
			return
		}
		for took := int64(time.Since(began)); ; {
			if most := slowest.Load(); took <= most || slowest.CompareAndSwap(most, took) {
				break
			}
		}
	}
}

// memoryOf returns each node's peak resident size in MiB.
func memoryOf(c *cluster) (all []int) {
	for _, n := range c.nodes {
		text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", n.PID()))
		_, peak, _ := strings.Cut(string(text), "VmHWM:")
		kib := 0
		_, _ = fmt.Sscan(peak, &kib)
		all = append(all, kib>>10)
	}
	return all
}
