//go:build linux && external

package bridge_test

import (
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/backends"
	"github.com/lockd-io/lockd/test/kit/launcher"
	"github.com/lockd-io/lockd/test/kit/porttest"
)

// The master has a bridge before it forks. Each worker starts its own.
func TestPreloadedGunicorn(t *testing.T) {
	backends.Each(t, func(t *testing.T, url string) {
		rival := openRival(t, url)
		for _, c := range []struct {
			name, worker, ttl string
			end               syscall.Signal
		}{
			{"stop", "sync", longTTL, syscall.SIGTERM},
			{"stop with gevent", "gevent", longTTL, syscall.SIGTERM},
			{"kill -9", "gthread", shortTTL, syscall.SIGKILL},
		} {
			t.Run(c.name, func(t *testing.T) {
				f, address := newFamily(t, url), porttest.Address(t)
				f.env = append(f.env, "TTL="+c.ttl)
				master := f.command("gunicorn", "--preload", "--workers=2", "--worker-class="+c.worker,
					"--bind="+address, "--chdir=programs", "site_app:app")
				master.Stderr = t.Output()
				require.NoError(t, master.Start())
				t.Cleanup(func() {
					signal(f.members(), syscall.SIGKILL)
					_ = master.Wait() // it ends by a signal
				})
				serves := func() bool {
					_, err := launcher.Get(t.Context(), "http://"+address)
					return err == nil
				}
				kit.WaitFor(t, "both workers to lock", func() bool { return serves() && len(f.bridges()) == 3 })

				// The master reaps every child, and must not take its bridge for a worker.
				signal(f.bridges(), syscall.SIGKILL)
				kit.WaitFor(t, "a worker to lock again", serves)

				require.NoError(t, master.Process.Signal(c.end))
				f.awaitEnd()
				awaitFree(t, rival)
			})
		}
	})
}
