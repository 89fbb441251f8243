package main

import (
	"context"
	"log"
	"os"
	"time"

	"github.com/lockd-io/lockd/lockapi"
)

// cache NAME... is a program that caches locks, creates the file cached, and sleeps until it is
// killed.
func cache() {
	ctx := context.Background()
	client, err := lockapi.Open(ctx, "", lockapi.Options{Label: "cacher", TTL: time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	for _, name := range os.Args[1:] {
		grant, err := client.Mutex(name).WithCache(time.Hour).Acquire(ctx)
		if err == nil {
			err = grant.Release(ctx)
		}
		if err != nil {
			log.Fatal(err)
		}
	}
	if err := os.WriteFile("cached", nil, 0o600); err != nil {
		log.Fatal(err)
	}
	time.Sleep(time.Hour)
}
