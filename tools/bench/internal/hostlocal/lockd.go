package hostlocal

import (
	"context"
	"path/filepath"

	"github.com/lockd-io/lockd/cmd/plumbing/loadgen"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/local"
)

func lockDir(dir string) string { return filepath.Join(dir, "locks") }

// lockapiMutex uses lockd as applications do.
func lockapiMutex(dir string) loadgen.Dial { return loadgen.URL("local://" + lockDir(dir)) }

// bareCommands sends the same commands without a client. It cannot wait for a held lock.
func bareCommands(dir string) loadgen.Dial {
	return func(ctx context.Context) (loadgen.Conn, error) {
		b, err := local.Open(ctx, lockDir(dir))
		if err != nil {
			return loadgen.Conn{}, err
		}
		var last api.Result
		do := func(c api.Command) (err error) {
			if last, err = b.Do(ctx, c); err != nil {
				return err
			}
			return backend.ErrorOf(last)
		}
		err = do(api.Command{Op: api.OpOpen, Nonce: backend.NewNonce(), TTL: api.Hour})
		session := last.Session
		seq := api.Seq(0)
		specs := []api.LockSpec{backend.Exclusive("x")}
		next := func(c api.Command) error {
			seq++
			c.Session = session
			c.Seq = seq
			c.Mark = seq
			return do(c)
		}
		acquire := func(context.Context) error { return next(api.Command{Op: api.OpAcquire, Specs: specs, Owner: "o"}) }
		release := func(context.Context) error { return next(api.Command{Op: api.OpRelease, Grant: last.Grant}) }
		return singleLock(acquire, release, b.Close), err
	}
}
