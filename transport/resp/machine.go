package resp

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/internal/data"
)

// write commits writes to the state machine. It waits while the cluster has no leader or is
// overloaded, because most clients would lose a lock on an error or a closed connection. again
// means that the previous attempt hit a conflict.
func (s *server) write(
	ctx context.Context, identity string, writes []api.Write, expires api.Instant, again bool,
) (api.Result, error) {
	write := s.service.Agent.Write
	if again {
		write = s.service.Agent.WriteAgain
	}
	for n := 0; ; n++ {
		r, err := write(ctx, identity, writes, expires)
		overloaded := errors.Is(err, backend.ErrOverloaded) && !errors.Is(err, backend.ErrUnknown)
		if !overloaded || !wait.For(ctx, nil, backend.PauseAfter(err, n)) {
			return r, err
		}
	}
}

// refused replies with the error for a command that the state machine has definitively rejected.
func (x *call) refused(r api.Result) {
	if r.Status == api.StatusLate {
		x.fail("TRYAGAIN " + backend.ErrorOf(r).Error())
		return
	}
	x.fail("LOCKD refused: " + backend.ErrorOf(r).Error())
}

// readLock reads a lock from the local state, or from the latest state if latest is set.
func (x *call) readLock(name string, latest bool) (backend.View, error) {
	return x.inspect(backend.Query{Name: name, Stale: !latest, Optimistic: true, Brief: true})
}

func (x *call) inspect(q backend.Query) (backend.View, error) {
	for n := 0; ; n++ {
		v, err := x.conn.server.service.Inspect(x.ctx, q)
		if err == nil || errors.Is(err, backend.ErrClosed) || !wait.For(x.ctx, nil, backend.PauseAfter(err, n)) {
			return v, err
		}
	}
}

// failWith replies with the error that ended the command, unless the client has disconnected or the
// node is stopping.
func (x *call) failWith(err error) {
	reply := data.Error("TRYAGAIN " + err.Error())
	if errors.Is(err, errTooMany) {
		reply = data.Error("LOCKD " + err.Error())
	} else if !errors.As(err, &reply) { // the command itself is not at fault
		x.quiet = errors.Is(err, backend.ErrClosed) || x.conn.ctx.Err() != nil
	}
	x.fail(string(reply))
}
