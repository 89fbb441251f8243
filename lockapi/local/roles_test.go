//go:build linux || darwin

package local_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/job"
	"github.com/lockd-io/lockd/lockapi/local"
)

// roleVar makes the test binary another process of a test: "ROLE DIRECTORY ...".
const roleVar = "LOCAL_TEST_ROLE"

// childMain is such a process.
func childMain(role string) error {
	arguments := strings.Fields(role)
	if arguments[0] == "raise" {
		_, err := backend.Open(context.Background(), fmt.Sprintf("local://%s?level=%d", arguments[1], api.LevelLatest))
		return err
	}
	b, err := local.Open(context.Background(), arguments[1])
	if err != nil {
		return err
	}
	client, err := lockapi.New(b, lockapi.Options{TTL: time.Hour})
	if err != nil {
		return err
	}
	switch arguments[0] {
	case "share-files":
		return shareFiles(client, arguments[1])
	case "full":
		return fillLog(client, arguments[1])
	case "compact":
		return compactUntilSignal(client)
	case "steps":
		return errors.Join(workInSteps(client), b.Close())
	case "hold", "run":
		var err error
		if arguments[0] == "run" {
			_, err = client.Job("x", yearly()).Start(context.Background(), lockapi.StartOptions{})
		} else {
			_, err = client.Mutex("x").Acquire(context.Background())
		}
		if err != nil {
			return err
		}
		fmt.Println("held")
		select {} // until it is killed
	case "try":
		return try(client)
	case "count":
		to, err := strconv.ParseUint(arguments[3], 10, 64)
		return errors.Join(err, count(client, arguments[2], to))
	default:
		return errors.New(role)
	}
}

// yearly is a job whose slot is due all year.
func yearly() job.Spec {
	return job.Spec{Schedule: "@yearly", TZ: "UTC", Window: 366 * 24 * time.Hour}
}

// try is a process that prints whether x is free or held.
func try(client *lockapi.Client) error {
	_, err := client.Mutex("x").TryAcquire(context.Background())
	switch {
	case err == nil:
		fmt.Println("free")
	case errors.Is(err, lockapi.ErrNotAcquired):
		fmt.Println("held")
	default:
		return err
	}
	return client.Close(context.Background())
}

// workInSteps is the process that dies or stops: it holds x, and uses another lock until the log
// was replaced.
func workInSteps(client *lockapi.Client) error {
	ctx := context.Background()
	held, err := client.Mutex("x").TryAcquire(ctx) // a predecessor may have died holding it
	if err != nil {
		return err
	}
	fmt.Println(held.Token)
	for range 3000 {
		g, err := client.Mutex("y").Acquire(ctx)
		if err == nil {
			err = g.Release(ctx)
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(held.Release(ctx), client.Close(ctx))
}

// shareFiles is a process that holds x, and whose child has all of its open files.
func shareFiles(client *lockapi.Client, dir string) error {
	if _, err := client.Mutex("x").Acquire(context.Background()); err != nil {
		return err
	}
	files, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		return err
	}
	child := exec.Command("sleep", "1000")
	for _, path := range files {
		if to, err := os.Readlink(path); err != nil || filepath.Dir(to) != dir {
			continue
		}
		number, err := strconv.Atoi(filepath.Base(path))
		if err != nil {
			return err
		}
		copied, err := syscall.Dup(number)
		if err != nil {
			return err
		}
		child.ExtraFiles = append(child.ExtraFiles, os.NewFile(uintptr(copied), path))
	}
	if len(child.ExtraFiles) == 0 {
		return errors.New("no open files")
	}
	if err := child.Start(); err != nil {
		return err
	}
	for _, f := range child.ExtraFiles {
		if err := f.Close(); err != nil {
			return err
		}
	}
	fmt.Println(child.Process.Pid)
	select {} // until it is killed
}

// fillLog is a process that cannot create another log, as on a full disk: file sizes are limited to
// the current log's, whose snapshot was smaller. Once that log is full, calls fail with the reason;
// later they succeed again.
func fillLog(client *lockapi.Client, dir string) error {
	ctx := context.Background()
	kept, err := client.Mutex("kept").Acquire(ctx)
	if err != nil {
		return err
	}
	logs, err := filepath.Glob(filepath.Join(dir, "log.*"))
	if err != nil || len(logs) != 1 {
		return fmt.Errorf("%v, %w", logs, err)
	}
	info, err := os.Stat(logs[0])
	if err != nil {
		return err
	}
	signal.Ignore(syscall.SIGXFSZ)
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		return err
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE,
		&syscall.Rlimit{Cur: uint64(info.Size()), Max: before.Max}); err != nil {
		return err
	}
	cycle := func() error {
		ctx, cancel := context.WithTimeout(ctx, time.Second) // a client retries until then
		defer cancel()
		g, err := client.Mutex("x").TryAcquire(ctx)
		if err == nil {
			err = g.Release(ctx)
		}
		return err
	}
	for err == nil || errors.Is(err, context.DeadlineExceeded) && !strings.Contains(err.Error(), "next log") {
		err = cycle() // may also time out on a busy host
	}
	fmt.Println(err)
	if !kept.Valid() {
		return errors.New("the lock was lost")
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_FSIZE, &before); err != nil {
		return err
	}
	g, err := client.Mutex("x").Acquire(ctx)
	if err != nil {
		return err
	}
	return errors.Join(g.Release(ctx), kept.Release(ctx), client.Close(ctx))
}

// compactUntilSignal is a process that holds x and keeps filling logs until SIGTERM.
func compactUntilSignal(client *lockapi.Client) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	held, err := client.Mutex("x").Acquire(ctx)
	if err != nil {
		return err
	}
	fmt.Println("held")
	for ctx.Err() == nil {
		g, err := client.Mutex("y").Acquire(context.Background())
		if err == nil {
			err = g.Release(context.Background())
		}
		if err != nil {
			return err
		}
	}
	return errors.Join(held.Release(context.Background()), client.Close(context.Background()))
}
