package history_test

import (
	"fmt"

	"github.com/lockd-io/lockd/jepsen/history"
)

// Record each call just before it is sent, and its response just after it arrives.
func ExampleRecorder() {
	record := history.NewRecorder()
	op := record.Call(history.Op{
		Client: 1, Session: 7, Kind: history.Acquire,
		Wants: []history.LockSpec{{Name: "x", Mode: history.Exclusive}},
	})
	// Call the service here. Suppose that another client holds the lock.
	record.Return(op, history.Fail, history.Busy)

	for _, op := range record.History() {
		fmt.Println(op.Kind, op.Status, op.Code)
	}
	// Output: acquire fail busy
}
