package rpc

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/wire"
	"github.com/lockd-io/lockd/internal/wire/lockdv1"
	"github.com/lockd-io/lockd/lockapi/admin"
)

// Hold implements lockdv1.OperatorServer.
func (s *operatorServer) Hold(ctx context.Context, r *lockdv1.HoldRequest) (*lockdv1.HoldResponse, error) {
	ctx, cancel := withMargin(ctx)
	defer cancel()
	held, lock, err := s.service.Hold(ctx, s.service.Guard.CallerOf(ctx), admin.Hold{
		Name: r.GetName(), By: personOf(r.GetBy()), Why: r.GetWhy(), Life: api.Duration(r.GetLifeNanos()),
		Wait: time.Duration(r.GetWaitNanos()), Recursive: r.GetRecursive(), Request: r.GetRequest(),
	})
	if err != nil {
		return nil, operatorError(err)
	}
	return &lockdv1.HoldResponse{Held: held, Lock: wire.LockMessage(&lock)}, nil
}

// Free implements lockdv1.OperatorServer.
func (s *operatorServer) Free(ctx context.Context, r *lockdv1.FreeRequest) (*lockdv1.FreeResponse, error) {
	ctx, cancel := withMargin(ctx)
	defer cancel()
	freed, lock, err := s.service.Free(ctx, s.service.Guard.CallerOf(ctx),
		admin.Free{Name: r.GetName(), By: personOf(r.GetBy()), Force: r.GetForce()})
	if err != nil {
		return nil, operatorError(err)
	}
	return &lockdv1.FreeResponse{Freed: freed, Lock: wire.LockMessage(&lock)}, nil
}

// Ask implements lockdv1.OperatorServer.
func (s *operatorServer) Ask(ctx context.Context, r *lockdv1.AskRequest) (*lockdv1.AskResponse, error) {
	ctx, cancel := withMargin(ctx)
	defer cancel()
	lock, err := s.service.Ask(ctx, s.service.Guard.CallerOf(ctx), r.GetName())
	if err != nil {
		return nil, operatorError(err)
	}
	return &lockdv1.AskResponse{Lock: wire.LockMessage(&lock)}, nil
}

func personOf(m *lockdv1.Person) admin.Person {
	return admin.Person{As: m.GetAs(), User: m.GetUser(), Key: m.GetKey()}
}
