//go:build linux

package rig

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// fillDisks keeps disks full, like a runaway logger that also consumes any freed space. When the
// space is released, the nodes must resume on their own: only those that exited are restarted.
func fillDisks(who selector) func(context.Context, *Rig, *rand.Rand) (func() error, string, error) {
	return func(ctx context.Context, r *Rig, rng *rand.Rand) (func() error, string, error) {
		var full []func() error
		giveBack := func() (err error) {
			for _, end := range full {
				err = errors.Join(err, end())
			}
			return err
		}
		nodes := who(ctx, r, rng)
		for _, n := range nodes {
			end, err := n.disk.fill()
			if err != nil {
				return nil, "", errors.Join(err, giveBack())
			}
			full = append(full, end)
		}
		return func() error { return errors.Join(giveBack(), r.Start()) }, idsOf(nodes), nil
	}
}

// fill keeps the disk full until the returned function is called.
func (d *volume) fill() (giveBack func() error, err error) {
	file, err := os.Create(filepath.Join(d.dir, "fill"))
	if err != nil {
		return nil, err
	}
	size := takeSpace(file, 0)
	stop, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		for {
			select {
			case <-stop:
				return
			case <-time.After(fillPause):
				size = takeSpace(file, size)
			}
		}
	}()
	return func() error {
		close(stop)
		<-stopped
		return errors.Join(file.Close(), os.Remove(file.Name()))
	}, nil
}

// takeSpace extends a file until the disk is full, and returns its length.
func takeSpace(file *os.File, size int64) int64 {
	for step := int64(16 << 20); step >= 4<<10; step /= 2 {
		for unix.Fallocate(int(file.Fd()), 0, size, step) == nil {
			size += step
		}
	}
	return size
}

// fillPause is how long freed space can stay available on a full disk.
const fillPause = 20 * time.Millisecond
