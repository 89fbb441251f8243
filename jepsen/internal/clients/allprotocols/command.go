package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/lockd-io/lockd/jepsen/history"
)

// runner locks with `lockd run`, whose command reports when it was running. If blocked is set,
// writes to its standard error block.
func runner(blocked bool) locker {
	return func(ctx context.Context, c *client, name string) (*hold, error) {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		ctx, done := context.WithTimeout(ctx, 4*ttl)
		defer done()
		cmd := exec.CommandContext(ctx, c.lockd, "run", "--endpoints", strings.Join(c.nodes.addresses, ","), "--ttl",
			ttl.String(),
			"--wait", fmt.Sprintf("%dms", c.rng.Int64N(2*ttl.Milliseconds())), name, "--", self, "hold", "-for",
			c.workTime(0).String())
		cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
		cmd.WaitDelay = ttl
		var said bytes.Buffer
		cmd.Stdout = &said
		if blocked {
			unread, full, err := fullPipe()
			if err != nil {
				return nil, err
			}
			defer unread.Close()
			defer full.Close()
			cmd.Stderr = full
		}
		ended := cmd.Run()
		leases, err := history.LoadHolds(history.CompleteLines(said.Bytes()))
		if err != nil || len(leases) == 0 {
			return nil, errors.Join(ended, err, errTaken)
		}
		b := leases[0]
		return &hold{token: b.Token, from: b.From, to: b.To}, nil
	}
}

// holdAsCommand is the command under `lockd run`. It keeps reporting that it is running.
func holdAsCommand(args []string) error {
	flags := flag.NewFlagSet("hold", flag.ExitOnError)
	lasts := flags.Duration("for", 0, "how long to run")
	_ = flags.Parse(args)
	token, err := strconv.ParseUint(os.Getenv("LOCKD_TOKEN"), 10, 64)
	if err != nil {
		return err
	}
	b := history.Hold{Token: token, From: history.HostClock()}
	for {
		b.To = history.HostClock()
		if err := history.WriteHold(os.Stdout, b); err != nil || b.To > b.From+int64(*lasts) {
			return err
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// fullPipe returns a full pipe that is never read, so that writes to it block.
func fullPipe() (unread, full *os.File, err error) {
	if unread, full, err = os.Pipe(); err != nil {
		return nil, nil, err
	}
	_ = full.SetWriteDeadline(time.Now().Add(10 * time.Millisecond))
	_, err = full.Write(make([]byte, 1<<20))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return unread, full, err
}
