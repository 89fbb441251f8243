package main

import (
	"context"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/tusdlockd"
)

func take(ctx context.Context, client *lockapi.Client, name string) error {
	lock, err := tusdlockd.New(client, "tusd/").NewLock(name)
	if err != nil {
		return err
	}
	if err := lock.Lock(ctx, func() {}); err != nil {
		return err
	}
	return lock.Unlock()
}
