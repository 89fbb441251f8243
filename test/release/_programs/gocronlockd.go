package main

import (
	"context"
	"time"

	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/gocronlockd"
)

func take(ctx context.Context, client *lockapi.Client, name string) error {
	lock, err := gocronlockd.NewLocker(client, "gocron/", time.Second).Lock(ctx, name)
	if err != nil {
		return err
	}
	return lock.Unlock(ctx)
}
