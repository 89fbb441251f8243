package child

import (
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
)

// compileC builds a C program, because Go cannot exit its main thread or fork every half
// millisecond. The race detector already requires a C compiler.
func compileC(t *testing.T, source string) (program string) {
	t.Helper()
	program = filepath.Join(t.TempDir(), "program")
	require.NoError(t, os.WriteFile(program+".c", []byte(source), 0o600))
	if out, err := exec.Command("cc", "-pthread", "-o", program, program+".c").CombinedOutput(); err != nil {
		t.Fatalf("no C compiler? %v\n%s", err, out)
	}
	return program
}

func size(path string) int64 {
	info, err := os.Stat(path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// wantNoWritesAfterLoss runs a program in the background of a command until the lock is
// lost, and checks that it no longer writes to its file.
func wantNoWritesAfterLoss(t *testing.T, program string) {
	t.Helper()
	written := filepath.Join(t.TempDir(), "written")
	c := shell(program + " " + written + " & sleep 60")
	c.LeaseGrace = 50 * time.Millisecond
	g := newGrant(time.Hour)
	done := startRun(t, g, c)
	eventually(t, "it writes", func() bool { return size(written) > 0 })
	g.renew(100 * time.Millisecond)
	if result := awaitEnd(t, done); !result.Lost {
		t.Fatalf("got %v; want a lost lock", result)
	}
	before := size(written)
	time.Sleep(100 * time.Millisecond)
	if after := size(written); after > before+1 { // one write might have been in progress
		t.Errorf("the lock is lost, and %d bytes were written since", after-before)
	}
}

// A process whose main thread has exited is a zombie in /proc, but is still running.
func TestZombieLeaderWithThreadsIsKilled(t *testing.T) {
	kit.Large(t)
	wantNoWritesAfterLoss(t, compileC(t, `
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>
static void *work(void *path) {
	for (int i = 0; i < 400; i++) { FILE *f = fopen(path, "a"); fputs("x", f); fclose(f); usleep(10000); }
	_exit(0);
}
int main(int n, char **v) {
	pthread_t t;
	setpgid(0, 0); /* as timeout(1) does, or a shell with its jobs */
	pthread_create(&t, NULL, work, v[1]);
	pthread_exit(NULL);
}`))
}

// Each process forks the next and exits, so a single scan of /proc can miss the last one.
func TestForkChainIsKilled(t *testing.T) {
	kit.Large(t)
	program := compileC(t, `
#include <stdio.h>
#include <unistd.h>
int main(int n, char **v) {
	setpgid(0, 0);
	for (int i = 0; i < 8000; i++) {
		if (fork() > 0) _exit(0);
		FILE *f = fopen(v[1], "a"); fputs("x", f); fclose(f);
		usleep(500);
	}
}`)
	for range 4 {
		wantNoWritesAfterLoss(t, program)
	}
}

// On a busy host, every scan can miss the live process of a fork chain. The zombies that the chain
// leaves behind reveal that it is still running, and in which group.
func TestZombieLeadsToItsGroup(t *testing.T) {
	var signaled []int
	p := &process{pid: math.MaxInt32, otherChildren: ownChildren()}
	p.send = func(pid int, _ syscall.Signal) error {
		signaled = append(signaled, pid)
		return nil
	}
	ended := exec.Command("true")
	ended.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	require.NoError(t, ended.Start())
	defer func() { _ = ended.Wait() }()
	pid := ended.Process.Pid
	eventually(t, "it has ended", func() bool { return processesAndZombies()[pid].zombie })
	if left, _ := p.killAll(); left != 1 || !slices.Contains(signaled, -pid) {
		t.Errorf("%d may be alive, and %v were signaled; want 1, and group %d", left, signaled, pid)
	}
	if left := p.terminateOrphans(); left != 0 {
		t.Errorf("%d may be alive, though no other has ended", left)
	}
}

// After pids wrap around, the youngest processes have low pids.
func TestYoungestFirst(t *testing.T) {
	names := []string{"3", "1", "30", "32767", "9", "loadavg", "self"}
	for last, want := range map[int][]int{
		3: {3, 1, 32767, 30, 9}, 9: {9, 3, 1, 32767, 30}, 32767: {32767, 30, 9, 3, 1},
	} {
		if got := youngestFirst(names, last); !slices.Equal(got, want) {
			t.Errorf("after %d: %v, want %v", last, got, want)
		}
	}
}

// The runner was stopped, or the host slept, between the grant and the command's start.
func TestLostGrantStartsNothing(t *testing.T) {
	file := filepath.Join(t.TempDir(), "ran")
	c := shell("")
	c.Path, c.Args = "/bin/mkdir", []string{"mkdir", file}
	result, err := Run(newGrant(-time.Second), c)
	if err != nil || !result.Lost || !result.NotStarted {
		t.Fatalf("got %v, %v; want a lost lock, and no start", result, err)
	}
	if _, err := os.Stat(file); err == nil {
		t.Error("the command did its work")
	}
}

// A shell starts a job and then execs the runner, as container entry points do. The job does not
// belong to the command.
func TestEarlierChildrenSurvive(t *testing.T) {
	job := exec.Command("sleep", "60")
	require.NoError(t, job.Start())
	defer func() { _ = job.Process.Kill(); _ = job.Wait() }()
	c := shell("sleep 60")
	c.LeaseGrace = 10 * time.Millisecond
	if result, err := Run(newGrant(100*time.Millisecond), c); err != nil || !result.Lost {
		t.Fatalf("got %v, %v; want a lost lock", result, err)
	}
	if !alive(t, strconv.Itoa(job.Process.Pid)) {
		t.Error("the job was ended")
	}
}

// A shell can start a job and then exec the runner. That job is not the command's.
func TestOwnChildrenFindsAnEarlierChild(t *testing.T) {
	job := exec.Command("sleep", "3600")
	require.NoError(t, job.Start())
	require.True(t, ownChildren()[job.Process.Pid], "a running child is missing")
	require.NoError(t, job.Process.Kill())
	eventually(t, "it has ended", func() bool { return processesAndZombies()[job.Process.Pid].zombie })
	require.True(t, ownChildren()[job.Process.Pid], "an ended child is missing, or was reaped")
	_ = job.Wait()
}
