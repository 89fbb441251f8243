package main

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/election"
	"github.com/lockd-io/lockd/lockapi/job"
)

// cleanupSpec is frequent, so that you can watch it. A real farm might use "0 3 * * *".
var cleanupSpec = job.Spec{Schedule: job.Every(10 * time.Second)}

// clean runs on one replica for each slot. It freezes the farm, and deletes what builds have left
// since the previous cleanup, whose slot is the job's stored value. The timer stands for the work.
func (f *farm) clean(ctx context.Context, _ lockapi.Token) error {
	previous, err := f.locks.Load(ctx, "cleanup")
	if err != nil {
		return err
	}
	err = f.locks.RWMutex("freeze").Do(ctx, func(ctx context.Context, token lockapi.Token) error {
		slog.Info("freezing", "token", token)
		defer slog.Info("stopped freezing", "token", token)
		select {
		case <-time.After(100 * time.Millisecond):
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	})
	if err != nil {
		return err
	}
	slot := lockapi.SlotOf(ctx).UTC().Format(time.RFC3339)
	if err := f.locks.StoreWithin(ctx, "cleanup", slot); err != nil {
		return err
	}
	slog.Info("cleaned", "slot", slot, "since", previous.Value)
	return nil
}

// campaign keeps this replica a candidate until it shuts down.
func (f *farm) campaign(ctx context.Context, id string) {
	for {
		err := election.New(f.locks, "poller", id).Run(ctx, poll)
		if ctx.Err() != nil || errors.Is(err, lockapi.ErrClosed) {
			return
		}
		slog.Error("the poller has failed", "error", err)
		time.Sleep(time.Second) // another replica leads meanwhile
	}
}

// poll runs on one replica at a time.
func poll(ctx context.Context, token lockapi.Token) error {
	slog.Info("polling", "token", token)
	defer slog.Info("stopped polling", "token", token)
	for {
		select {
		case <-time.After(time.Second):
			// Look for new commits here, and start a build for each.
		case <-ctx.Done(): // the leadership is lost, or the replica is shutting down
			return context.Cause(ctx)
		}
	}
}
