package outage

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/lockd-io/lockd/test/kit"
)

func TestReporter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reporter
		var down atomic.Bool
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go r.Run(ctx, func() error {
			if down.Load() {
				return errors.New("refused")
			}
			return nil
		})
		log := new(kit.LogBuffer)
		logger := slog.New(slog.NewTextHandler(log, nil))
		stopFirst, stopSecond := r.Subscribe(logger), r.Subscribe(logger)
		after := func(what string, isDown bool, d time.Duration, warnings, ends int) {
			t.Helper()
			down.Store(isDown)
			time.Sleep(d)
			synctest.Wait()
			if text := log.String(); strings.Count(text, "cause=refused") != warnings ||
				strings.Count(text, "is available") != ends {
				t.Fatalf("%s: want %d warnings and %d ends:\n%s", what, warnings, ends, text)
			}
		}
		after("no outage", false, time.Minute+time.Millisecond, 0, 0)
		after("a reconnect", true, time.Second, 0, 0)
		after("its end", false, time.Second, 0, 0)
		after("an outage, with two users of one logger", true, 2*time.Second, 1, 0)
		after("it lasts", true, 50*time.Second, 1, 0)
		stopFirst()
		after("a minute has passed", true, 20*time.Second, 2, 0)
		after("its end", false, time.Minute, 2, 1)
		after("the next outage", true, 2*time.Second, 3, 1)
		stopSecond()
		after("without subscribers", true, time.Hour, 3, 1)
	})
}

func TestStartWarnsOnceItIsOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Reporter
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		log, due := new(kit.LogBuffer), time.Now().Add(10*time.Second)
		defer r.Subscribe(slog.New(slog.NewTextHandler(log, nil)))()
		go r.Run(ctx, func() error {
			why := errors.New("alone")
			if time.Now().Before(due) {
				return Starting{why}
			}
			return why
		})
		for _, want := range []string{`INFO msg="lockd is starting"`, `WARN msg="lockd is unavailable; retrying"`} {
			time.Sleep(8 * time.Second)
			synctest.Wait()
			if text := log.Take(); strings.Count(text, "\n") != 1 || !strings.Contains(text, want+" cause=alone") {
				t.Errorf("got %q; want one line with %s", text, want)
			}
		}
	})
}
