#!/usr/bin/env bash
# tusd 2.9.1: a PATCH that is asked to unlock before it reads its body can never be interrupted.
#
# requestUnlock cancels a context, and one goroutine then closes the request's body, if the handler
# has set it by then. Otherwise nothing is closed, and later calls have no effect. This script uses
# tusd's own locker and file store, and delays the store's GetUpload, as a remote store would.
#
# Why it matters: a lock that is granted with a waiter behind it is wanted immediately. A distributed
# locker also has only this function to report a lost lock. lockd's tusdlockd.Guard fails the body.
#
# Observed (go 1.26.8): after two requests to unlock, the PATCH stored its data and got status 204.
# With the first request during the read, it got status 400.
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.26.0

require github.com/tus/tusd/v2 v2.9.1
END
cat >main.go <<'END'
package main

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/tus/tusd/v2/pkg/filestore"
	"github.com/tus/tusd/v2/pkg/handler"
	"github.com/tus/tusd/v2/pkg/memorylocker"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

type slowStore struct {
	filestore.FileStore
	meanwhile func()
}

func (s slowStore) GetUpload(ctx context.Context, id string) (handler.Upload, error) {
	s.meanwhile()
	return s.FileStore.GetUpload(ctx, id)
}

func patch(id string, early bool) (status int) {
	locker, composer, opened := memorylocker.New(), handler.NewStoreComposer(), make(chan struct{})
	want := func() {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		_ = must(locker.NewLock(id)).Lock(ctx, func() {})
	}
	store := slowStore{filestore.New("."), func() {
		if early {
			want()
		}
		close(opened)
	}}
	must(store.NewUpload(context.Background(), handler.FileInfo{ID: id, Size: 4}))
	composer.UseCore(store)
	composer.UseLocker(locker)
	server := httptest.NewServer(must(handler.NewHandler(handler.Config{StoreComposer: composer})))
	conn := must(net.Dial("tcp", server.Listener.Addr().String()))
	fmt.Fprintf(conn, "PATCH /%s HTTP/1.1\r\nHost: a\r\nTus-Resumable: 1.0.0\r\nUpload-Offset: 0\r\n"+
		"Content-Type: application/offset+octet-stream\r\nContent-Length: 4\r\n\r\n", id)
	<-opened
	time.Sleep(time.Second)
	want()
	fmt.Fprint(conn, "data")
	return must(http.ReadResponse(bufio.NewReader(conn), nil)).StatusCode
}

func main() {
	late, early := patch("late", false), patch("early", true)
	fmt.Println("asked during the read:", late, "- asked before and during the read:", early)
	if late != http.StatusBadRequest || early != http.StatusNoContent {
		os.Exit(1)
	}
}
END
go run -mod=mod . 2> >(grep -v '^go: ' >&2)
