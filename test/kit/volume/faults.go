package volume

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/lockd-io/lockd/internal/durable"
	"github.com/lockd-io/lockd/internal/wait"
)

const (
	thawedFor = 5 * time.Millisecond  // the window in which a slow volume accepts writes
	fillPause = 20 * time.Millisecond // how long freed space can stay available on a full volume
)

// Slow repeatedly freezes the file system until end is called. pause maps the time since the start
// to the length of a freeze. A write and its fsync wait for the rest of the current freeze.
//
// This avoids a tracer, whose overhead would slow down the whole machine. Freezing syncs the
// volume, so a concurrent power failure loses less than usual.
func (v *Volume) Slow(pause func(since time.Duration) time.Duration) (end func()) {
	began := time.Now()
	return repeat(thawedFor, func(ctx context.Context) {
		if thaw, err := v.Freeze(); err == nil {
			wait.For(ctx, nil, pause(time.Since(began)))
			_ = thaw()
		}
	})
}

// Freeze makes writes and fsyncs wait until thaw is called. Until then the volume stays mounted.
func (v *Volume) Freeze() (thaw func() error, err error) {
	v.mu.Lock()
	defer func() {
		if err != nil {
			v.mu.Unlock()
		}
	}()
	if !v.mounted {
		return nil, errors.New("not mounted")
	}
	dir, err := os.Open(v.Dir)
	if err != nil {
		return nil, err
	}
	if err := setFrozen(dir, true); err != nil {
		return nil, errors.Join(err, dir.Close())
	}
	return func() error {
		defer v.mu.Unlock()
		return errors.Join(setFrozen(dir, false), dir.Close())
	}, nil
}

// Fill keeps the volume full until end is called, like a runaway logger that also consumes any
// freed space.
func (v *Volume) Fill() (end func() error, err error) {
	file, err := os.Create(filepath.Join(v.Dir, "fill"))
	if err != nil {
		return nil, err
	}
	size := takeSpace(file, 0)
	stop := repeat(fillPause, func(context.Context) { size = takeSpace(file, size) })
	return func() error {
		stop()
		// Without the fsync, a power failure would bring the file back for good.
		return errors.Join(file.Close(), os.Remove(file.Name()), durable.SyncDirectory(v.Dir))
	}, nil
}

// takeSpace extends a file until the volume is full, and returns its length.
func takeSpace(file *os.File, size int64) int64 {
	for step := int64(16 << 20); step >= 1<<10; step /= 2 {
		for allocate(file, size, step) == nil {
			size += step
		}
	}
	return size
}

// repeat calls do in the background, with a pause after each call, until stop is called.
func repeat(pause time.Duration, do func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for ; ctx.Err() == nil; wait.For(ctx, nil, pause) {
			do(ctx)
		}
	}()
	return func() { cancel(); <-done }
}
