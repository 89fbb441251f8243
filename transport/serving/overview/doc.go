// Package overview summarizes a node about once a second, for the dashboard and lockd top. A
// summary covers the nodes, the findings, the busiest locks, the longest queues, chains of waits,
// the sessions that hold the most locks, rejected deadlocks and long waits.
//
//	board := overview.New(node, panics)
//	viewer, err := board.Watch(caller, "")
//	defer viewer.Close()
//	for {
//		page, err := viewer.Next(ctx)
//		...
//	}
//
// All viewers share one summary, whose cost does not depend on the number of locks. A goroutine
// that runs only while there are viewers counts changes per lock (tally.go), to decide which locks
// to read from the state (summary.go). Each viewer's page contains only what that viewer can read
// (page.go). What happened before the first viewer comes from the node's history (trends.go) and
// its retained changes (timeline.go). Only the search for long waits visits every queue, and so it
// runs less often (long_wait.go). A page of a state that no quorum has confirmed says so
// (confirmation.go).
package overview
