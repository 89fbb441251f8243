// Package reload keeps a value in sync with the files that it was loaded from, so that certificates
// and policies can be replaced without restarting a node.
package reload

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/lockd-io/lockd/internal/logging/logqueue"
	"github.com/lockd-io/lockd/internal/setting"
	"github.com/lockd-io/lockd/internal/wait"
)

// interval is how often the files are polled.
const interval = time.Second

// A Value holds the result of the last successful load. If the files become invalid, are half
// written or are removed, it keeps the old value and logs an error.
type Value[T any] struct {
	load     func() (T, error)
	files    []string
	logger   *slog.Logger
	current  atomic.Pointer[version[T]]
	seen     []stamp // as of the last load attempt
	again    bool    // the first load of this version failed, which is not reported yet
	failure  atomic.Pointer[error]
	stop     context.CancelFunc
	watching sync.WaitGroup
}

// A version is the result of one successful load.
type version[T any] struct {
	value    T
	replaced chan struct{}
}

// A stamp identifies a file's version by its content, because deployments can give every version
// the same mtime. A pipe can be read only once, so it uses the mtime. An unreadable file has the
// zero stamp.
type stamp struct {
	content [sha256.Size]byte
	changed time.Time
}

// Open loads the value, and reloads it whenever one of the files changes. If the first load fails,
// Open returns its error and leaves nothing running. A nil logger logs nothing.
func Open[T any](logger *slog.Logger, load func() (T, error), files ...string) (*Value[T], error) {
	v := &Value[T]{load: load, files: files, logger: logqueue.New(logger)}
	v.seen = v.stamps()
	first, err := load()
	if err != nil {
		return nil, err
	}
	v.current.Store(&version[T]{first, make(chan struct{})})
	ctx, stop := context.WithCancel(context.Background())
	v.stop = stop
	v.watching.Go(func() {
		for wait.For(ctx, nil, wait.Tick(interval)) {
			v.check()
		}
	})
	return v, nil
}

// Get returns the current value with one atomic load.
func (v *Value[T]) Get() T { return v.current.Load().value }

// Changed returns a channel that is closed once Get returns a newer value.
func (v *Value[T]) Changed() <-chan struct{} { return v.current.Load().replaced }

// Failure returns an error if the files currently fail to load and the value is an earlier one.
func (v *Value[T]) Failure() error {
	if err := v.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Close stops watching the files. Get still works.
func (v *Value[T]) Close() {
	v.stop()
	v.watching.Wait()
	logqueue.Flush(v.logger)
}

// check reloads the value if a file has changed. Related files are replaced one at a time and might
// be inconsistent in between, so check reports a failure only if it persists at the next poll.
// It keeps retrying, because a certificate that is not valid yet becomes valid without a change.
func (v *Value[T]) check() {
	now := v.stamps()
	changed := !slices.Equal(now, v.seen)
	if !changed && !v.again && v.Failure() == nil {
		return
	}
	unreported := v.again
	v.seen, v.again = now, false
	next, err := v.load()
	switch {
	case err == nil:
		close(v.current.Swap(&version[T]{next, make(chan struct{})}).replaced)
		v.failure.Store(nil)
		v.logger.Info("loaded changed files", "files", v.files)
	case changed:
		v.again = true
	case unreported:
		v.failure.Store(&err)
		v.logger.Error("cannot load changed files: keeping the previous version", "files", v.files, "error", err)
	}
}

func (v *Value[T]) stamps() []stamp {
	all := make([]stamp, len(v.files))
	for i, file := range v.files {
		info, err := os.Stat(file)
		if err == nil && !info.Mode().IsRegular() {
			all[i].changed = info.ModTime()
		} else if text, err := setting.ReadFile(file); err == nil {
			all[i].content = sha256.Sum256(text)
		}
	}
	return all
}

// String returns the file names, so that printing a Value does not reveal its content.
func (v *Value[T]) String() string { return fmt.Sprint(v.files) }
