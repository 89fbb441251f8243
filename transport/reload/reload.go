// Package reload keeps a value that was read from files up to date with them, as certificates and
// policies must be: whoever replaces them should not have to restart a node.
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

	"github.com/lockd-io/lockd/internal/logqueue"
	"github.com/lockd-io/lockd/internal/wait"
)

// interval is how often the files are looked at. Who has replaced one waits no longer than that for
// a new certificate to be used, or to read in the log why it is not.
const interval = time.Second

// A Value is what load has made of the files, as of their last good state. If they are replaced by
// something that does not load, are half written or removed, the old value stays, and the log says
// so as an error.
type Value[T any] struct {
	load     func() (T, error)
	files    []string
	logger   *slog.Logger
	current  atomic.Pointer[T]
	seen     []stamp // as of the last load, good or bad
	again    bool    // the last load failed, and was the first one with these files
	failure  atomic.Pointer[error]
	stop     context.CancelFunc
	watching sync.WaitGroup
}

// A stamp tells one state of a file from another, by its content: deployments may give each version the same time. A pipe can be read only once, and
// has its time. The zero stamp is a file that cannot be read.
type stamp struct {
	content [sha256.Size]byte
	changed time.Time
}

// Open loads the value, and loads it again whenever one of the files has changed. The error is that of load; then
// nothing is left running. A nil logger is silent.
func Open[T any](logger *slog.Logger, load func() (T, error), files ...string) (*Value[T], error) {
	v := &Value[T]{load: load, files: files, logger: logqueue.New(logger)}
	v.seen = v.look()
	first, err := load()
	if err != nil {
		return nil, err
	}
	v.current.Store(&first)
	ctx, stop := context.WithCancel(context.Background())
	v.stop = stop
	v.watching.Go(func() {
		for wait.For(ctx, nil, interval) {
			v.check()
		}
	})
	return v, nil
}

// Get returns the current value. It is as fast as reading a variable.
func (v *Value[T]) Get() T { return *v.current.Load() }

// Failure returns why the files as they are now do not load, so that the current value is an earlier one; else nil.
func (v *Value[T]) Failure() error {
	if err := v.failure.Load(); err != nil {
		return *err
	}
	return nil
}

// Close ends the watching of the files. Get still works.
func (v *Value[T]) Close() {
	v.stop()
	v.watching.Wait()
	logqueue.Flush(v.logger)
}

// check loads the value again if a file has changed since the last look. Files that belong together are replaced one
// after the other, and may not load in between. So it complains only about files that also fail at the next look.
func (v *Value[T]) check() {
	now := v.look()
	changed := !slices.Equal(now, v.seen)
	if !changed && !v.again {
		return
	}
	v.seen, v.again = now, false
	next, err := v.load()
	switch {
	case err == nil:
		v.current.Store(&next)
		v.failure.Store(nil)
		v.logger.Info("loaded changed files", "files", v.files)
	case changed:
		v.again = true
	default:
		v.failure.Store(&err)
		v.logger.Error("changed files do not load: what they said before stays in force", "files", v.files, "error", err)
	}
}

func (v *Value[T]) look() []stamp {
	all := make([]stamp, len(v.files))
	for i, file := range v.files {
		info, err := os.Stat(file)
		if err == nil && !info.Mode().IsRegular() {
			all[i].changed = info.ModTime()
		} else if text, err := os.ReadFile(file); err == nil {
			all[i].content = sha256.Sum256(text)
		}
	}
	return all
}

// String names the files, so that a Value can be printed without its content.
func (v *Value[T]) String() string { return fmt.Sprint(v.files) }
