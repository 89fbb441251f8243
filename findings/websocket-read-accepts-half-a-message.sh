#!/usr/bin/env bash
# coder/websocket 1.8.15: Conn.Read returns the first part of a message, and no error, if the peer's
# connection ends between two of its fragments.
#
# A connection that ends at a frame boundary yields an error that wraps io.EOF. The message's reader
# (msgReader.Read) turns any such error into a plain io.EOF, which means "end of message". RFC 6455,
# section 5.4, says that a message ends only with a frame that has the FIN bit.
#
# Why it matters: a sender that crashes while it streams a message delivers a shorter one. A batch
# of commands would be executed in part, and look complete. The payload needs its own end marker.
#
# Observed (go 1.26.8): the sender writes "first half" as a fragment and dies. Read returns
# "first half" and nil. Only the next Read fails.
#
# Needs Go. Exits with 0 if the behavior reproduces.
set -euo pipefail
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
cd "$dir"
cat >go.mod <<'END'
module finding

go 1.25

require github.com/coder/websocket v1.8.15
END
cat >main.go <<'END'
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/coder/websocket"
)

func main() {
	ctx := context.Background()
	sender := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		conn, err := websocket.Accept(w, r, nil)
		if err != nil {
			log.Fatal(err)
		}
		defer conn.CloseNow()
		message, err := conn.Writer(ctx, websocket.MessageText)
		if err != nil {
			log.Fatal(err)
		}
		fmt.Fprint(message, "first half")
		conn.CloseRead(ctx)
		if err := conn.Ping(ctx); err != nil { // flushes the fragment
			log.Fatal(err)
		}
	}))
	defer sender.Close()
	conn, _, err := websocket.Dial(ctx, sender.URL, nil)
	if err != nil {
		log.Fatal(err)
	}
	_, message, err := conn.Read(ctx)
	fmt.Printf("Read returns %q and %v\n", message, err)
	if err != nil || string(message) != "first half" {
		log.Fatal("the behavior has changed")
	}
}
END
go mod tidy
go run .
