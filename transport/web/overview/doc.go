// Package overview makes one summary of a node for all who look at it, about once a second: the nodes, the locks with most traffic and with the longest
// queues, who waits for whom, and the sessions that hold most.
//
//	board := overview.New(overview.Node{Follow: ..., Look: node.Look, Status: node.Status, Survey: monitor.Survey}, panics)
//	viewer, err := board.Watch(caller, "")
//	defer viewer.Close()
//	for {
//		page, err := viewer.Next(ctx)
//		...
//	}
//
// Its cost does not depend on the number of locks. A goroutine, which only runs while there are viewers, and for some seconds more, counts the changes by name (tally.go), and so knows
// which names to read (reading.go). All numbers of a lock that a page shows are read from the state; what was counted only decides which locks these are.
// Each viewer gets only what it may read (page.go).
package overview
