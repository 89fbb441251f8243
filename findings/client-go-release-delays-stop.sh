#!/usr/bin/env bash
# client-go 0.37.0: with ReleaseOnCancel, a partitioned leader keeps working after its Lease expires.
#
# When renewals have failed for RenewDeadline, the elector tries to release the Lease, for up to
# another RenewDeadline. Only then does it cancel the leader's context. This script uses the usual
# timing (15 s, 10 s, 2 s) and NewFromKubeconfig, whose requests time out after 5 s. Its server
# accepts the Lease, and then stops responding.
#
# Why it matters: another candidate may lead 15 s after the last renewal, without any pause or clock
# error. In lockd's kubelockd, a leader that has failed to renew does not wait for the service.
#
# Observed (go 1.26.8): the leader stopped 12 s after its last renewal, but 17 s with ReleaseOnCancel.
#
# Needs Go. Builds client-go, which takes minutes the first time. Exits with 0 if the behavior
# reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.26.0

require k8s.io/client-go v0.37.0
END
cat >main.go <<'END'
package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

const lease, renew, retry = 15 * time.Second, 10 * time.Second, 2 * time.Second

// lead returns how long a leader works after its last renewal.
func lead(release bool) time.Duration {
	renewed, stopped := make(chan time.Time, 1), make(chan time.Time)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case len(renewed) > 0:
			select {}
		case r.Method == http.MethodGet:
			http.NotFound(w, r)
			return
		case r.Method == http.MethodPut:
			renewed <- time.Now()
		}
		w.Header().Set("Content-Type", r.Header.Get("Content-Type"))
		w.Write(body)
	}))
	lock, err := resourcelock.NewFromKubeconfig(resourcelock.LeasesResourceLock, "default", "demo",
		resourcelock.ResourceLockConfig{Identity: "a"}, &rest.Config{Host: server.URL}, renew)
	if err != nil {
		panic(err)
	}
	leaderelection.RunOrDie(context.Background(), leaderelection.LeaderElectionConfig{
		Lock: lock, LeaseDuration: lease, RenewDeadline: renew, RetryPeriod: retry, ReleaseOnCancel: release,
		Callbacks: leaderelection.LeaderCallbacks{
			OnStartedLeading: func(ctx context.Context) {
				<-ctx.Done()
				stopped <- time.Now()
			},
			OnStoppedLeading: func() {},
		},
	})
	return (<-stopped).Sub(<-renewed)
}

func main() {
	without, with := lead(false), lead(true)
	fmt.Println("the leader stopped after", without, "without ReleaseOnCancel, and after", with, "with it")
	if without >= lease || with <= lease {
		os.Exit(1)
	}
}
END
go run -mod=mod . 2> >(grep -v '^go: ' >&2)
