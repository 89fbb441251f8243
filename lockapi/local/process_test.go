//go:build linux || darwin

package local_test

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// startChild starts a process with a role, and returns its output. It is killed at the end of the
// test.
func startChild(t *testing.T, role ...string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	c := exec.Command(os.Args[0])
	c.Env = append(os.Environ(), roleVar+"="+strings.Join(role, " "))
	c.Stderr = os.Stderr
	out, err := c.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, c.Start())
	t.Cleanup(func() { _ = c.Process.Kill(); _ = c.Wait() })
	return c, bufio.NewReader(out)
}

// startHolder starts a process that holds x, and waits until it does.
func startHolder(t *testing.T, role, dir string) *exec.Cmd {
	t.Helper()
	c, out := startChild(t, role, dir)
	if line, err := out.ReadString('\n'); err != nil || line != "held\n" {
		t.Fatalf("got %v, %v; want %v", line, err, "held\n")
	}
	return c
}

// TestDeadProcessReleasesItsLocks: long before the TTL, which is an hour.
func TestDeadProcessReleasesItsLocks(t *testing.T) {
	dir := t.TempDir()
	holder := startHolder(t, "hold", dir)
	client, err := lockapi.New(open(t, dir), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	_, err = client.Mutex("x").TryAcquire(t.Context())
	require.ErrorIs(t, err, lockapi.ErrNotAcquired)
	killed := make(chan struct{})
	go func() {
		defer close(killed)
		for { // until the acquire waits
			v, err := client.Inspect(t.Context(), "x")
			if err != nil || v.WaiterCount == 1 {
				break
			}
		}
		_ = holder.Process.Kill()
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if _, err := client.Mutex("x").Acquire(ctx); err != nil {
		t.Error(err)
	}
	<-killed
	assert.NoError(t, client.Close(t.Context()))
}

// There are no waiters, so the death has not been noticed yet.
func TestTryAcquireAfterADeath(t *testing.T) {
	dir := t.TempDir()
	holder := startHolder(t, "hold", dir)
	client, err := lockapi.New(open(t, dir), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_ = holder.Process.Kill()
	_ = holder.Wait()
	_, err = client.Mutex("x").TryAcquire(t.Context())
	assert.NoError(t, err)
}

// A tick that finds its slot claimed does not wait, so it would never notice the death.
//
//fault:dead-process-claims-slot
func TestTickAfterADeath(t *testing.T) {
	dir := t.TempDir()
	runner := startHolder(t, "run", dir)
	client, err := lockapi.New(open(t, dir), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	x := client.Job("x", yearly())
	_, err = x.Start(t.Context(), lockapi.StartOptions{})
	require.ErrorIs(t, err, backend.ErrNotDue)
	_ = runner.Process.Kill()
	_ = runner.Wait()
	_, err = x.Start(t.Context(), lockapi.StartOptions{})
	assert.NoError(t, err)
}

// A live process has taken the dead holder's slot, and has not asked for the lock.
func TestDeadHolderWhoseSlotIsReused(t *testing.T) {
	dir := t.TempDir()
	holder := startHolder(t, "hold", dir)
	client, err := lockapi.New(open(t, dir), lockapi.Options{TTL: time.Hour})
	require.NoError(t, err)
	defer client.Close(t.Context())
	_ = holder.Process.Kill()
	_ = holder.Wait()
	open(t, dir)
	_, err = client.Mutex("x").TryAcquire(t.Context())
	assert.NoError(t, err)
}
