//go:build linux || darwin

package local_test

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/internal/bootclock"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/test/kit"
)

const (
	counters      = 16  // processes at a time
	countersEach  = 4   // goroutines in each
	incrementSize = 32  // divides the page size, so a kill never tears one
	killedAfter   = 250 // maximum increments, so that a slow host makes progress too
)

var thorough = flag.Bool("thorough", false, "count to 100,000, and die at each step")

// An increment is a line of the file that the processes share. They append, so that two holders of
// the lock would leave the same number twice.
type increment struct{ number, at, process uint64 }

// count counts to a number, together with other processes.
func count(client *lockapi.Client, path string, to uint64) error {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	errs := make([]error, countersEach)
	var all sync.WaitGroup
	for i := range errs {
		all.Go(func() {
			for more := true; more && errs[i] == nil; {
				more, errs[i] = countOnce(client, file, to)
			}
		})
	}
	all.Wait()
	return errors.Join(append(errs, file.Close())...)
}

func countOnce(client *lockapi.Client, file *os.File, to uint64) (more bool, err error) {
	ctx := context.Background()
	grant, err := client.Mutex("counter").Acquire(ctx)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, grant.Release(ctx)) }()
	size, err := file.Seek(0, io.SeekEnd)
	number := uint64(size) / incrementSize
	if err != nil || number == to {
		return false, err
	}
	line := make([]byte, incrementSize)
	binary.LittleEndian.PutUint64(line, number+1)
	binary.LittleEndian.PutUint64(line[8:], uint64(bootclock.System()()))
	binary.LittleEndian.PutUint64(line[16:], uint64(os.Getpid()))
	_, err = file.Write(line)
	return true, err
}

func readIncrements(t *testing.T, path string) (all []increment) {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	for line := range slices.Chunk(text, incrementSize) {
		all = append(all, increment{
			binary.LittleEndian.Uint64(line), binary.LittleEndian.Uint64(line[8:]), binary.LittleEndian.Uint64(line[16:]),
		})
	}
	return all
}

// Processes increment a counter file under one lock and are killed at random. No number is missing
// or duplicated. The test logs how long each kill delayed the others.
func TestProcessesExcludeEachOther(t *testing.T) {
	dir, path, to := t.TempDir(), filepath.Join(t.TempDir(), "numbers"), kit.Size(1500, 600)
	if *thorough {
		to = 100_000
	}
	require.NoError(t, os.WriteFile(path, nil, 0o600))
	var kills []increment // when, and which process
	ended := make(chan error)
	start := func() *exec.Cmd {
		c, _ := startChild(t, "count", dir, path, strconv.Itoa(to))
		go func() { ended <- c.Wait() }()
		return c
	}
	running := make([]*exec.Cmd, counters)
	for i := range running {
		running[i] = start()
	}
	for left, next := counters, 0; left > 0; {
		select {
		case err := <-ended:
			if killed := new(exec.ExitError); err != nil && !(errors.As(err, &killed) && killed.ExitCode() < 0) {
				t.Errorf("got %v; want success, or death by a signal", err)
			}
			left--
		case <-time.After(time.Millisecond):
			info, err := os.Stat(path)
			require.NoError(t, err)
			if int(info.Size()) < next*incrementSize {
				continue
			}
			next += rand.N(killedAfter)
			victim := rand.N(counters)
			kills = append(kills, increment{at: uint64(bootclock.System()()), process: uint64(running[victim].Process.Pid)})
			if running[victim].Process.Kill() == nil {
				running[victim] = start()
				left++
			}
		}
	}
	all := readIncrements(t, path)
	for i, n := range all {
		if n.number != uint64(i+1) {
			t.Fatalf("number %d is %d", i+1, n.number)
		}
	}
	if len(all) != to {
		t.Errorf("they counted to %d", len(all))
	}
	logDelays(t, all, kills)
}

// logDelays logs how long it took after each kill until another process had the lock.
func logDelays(t *testing.T, all, kills []increment) {
	var delays []time.Duration
	for _, k := range kills {
		next, _ := slices.BinarySearchFunc(all, k, func(n, k increment) int { return cmp.Compare(n.at, k.at) })
		for next < len(all) && all[next].process == k.process {
			next++
		}
		if next < len(all) {
			delays = append(delays, time.Duration(all[next].at-k.at))
		}
	}
	if len(delays) == 0 {
		return
	}
	slices.Sort(delays)
	t.Logf("counted to %d in %v; %d processes killed; until another had the lock: median %v, of 95 "+
		"%% at most %v, of all %v",
		len(all), time.Duration(all[len(all)-1].at-all[0].at), len(delays), delays[len(delays)/2], delays[len(delays)*95/100],
		delays[len(delays)-1])
}
