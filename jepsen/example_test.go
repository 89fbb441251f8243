package jepsen_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/lockd-io/lockd/jepsen"
	"github.com/lockd-io/lockd/jepsen/history"
)

// Two clients get the same exclusive lock, and neither has released it.
func ExampleCheck() {
	record := history.NewRecorder()
	for client := 1; client <= 2; client++ {
		op := record.Call(history.Op{
			Client: client, Session: uint64(client), Kind: history.Acquire,
			Wants: []history.LockSpec{{Name: "x", Mode: history.Exclusive}},
		})
		record.Return(op, history.OK, "")
		fmt.Println(jepsen.Check(record.History(), time.Minute).Verdict)
	}
	// Output:
	// pass
	// violated
}

// The second holder's token is lower than the first one's, so a fenced resource would reject it.
func ExampleCheckHolds() {
	result := jepsen.CheckHolds([]history.Hold{
		{Client: 1, Token: 8, From: 10, To: 20},
		{Client: 2, Token: 7, From: 30, To: 40},
	})
	fmt.Println(strings.Replace(result.Findings[0], " (", "\n(", 1))
	// Output:
	// client 1 held the lock with token 8, and client 2 later, with token 7
	// (see operations 1 and 2 in the history)
}
