package resp

import (
	"context"
	"errors"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/wait"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/resp/data"
)

// write has the state machine write keys. While the cluster has no leader, or is overloaded, it waits: most clients would lose a lock to an error, or to a
// closed connection. again: the keys were not as expected at the last time.
func (s *Server) write(ctx context.Context, identity string, writes []fsm.Write, expires fsm.Instant, again bool) (fsm.Result, error) {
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

// refused answers with the error of a command that the state machine has rejected for good.
func (x *call) refused(r fsm.Result) {
	if r.Status == fsm.StatusLate {
		x.fail("TRYAGAIN " + backend.ErrorOf(r).Error())
		return
	}
	x.fail("LOCKD refused: " + backend.ErrorOf(r).Error())
}

// look reads a lock: as this node knows it, or the latest.
func (x *call) look(name string, latest bool) (backend.View, error) {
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

// unanswered answers that a key could not be read, or why the command ended otherwise, if anybody still listens.
func (x *call) unanswered(err error) {
	said := data.Error("TRYAGAIN " + err.Error())
	if !errors.As(err, &said) && errors.Is(err, errTooMany) {
		said = data.Error("LOCKD " + err.Error())
	}
	x.quiet = errors.Is(err, backend.ErrClosed) || x.conn.ctx.Err() != nil
	x.fail(string(said))
}
