// Package advice watches a node for risky lock usage: rejected deadlocks; conflicting lock orders,
// which are potential deadlocks; long waits; and sessions that are renewed late, or let recalls
// time out. Package diagnose presents the results.
//
//	advisor := advice.New(advice.Node{Follow: node.Follow, Look: node.Look, History: node.History()})
//	defer advisor.Close()
//	...
//	all := advisor.Advice(caller)
//
// A goroutine reads the node's change feed ten times a second. It tracks which locks each client
// holds when it requests another (holds.go), builds a lock order graph (orders.go), and searches it
// for cycles (cycles.go). Every ten seconds it scans the queues (waits.go) and sessions
// (renewals.go). Above 20,000 changes per second it skips some, but keeps the orders that it
// already knows.
//
// Memory is bounded (limits.go), and the oldest entries are evicted first. The advisor makes no
// decisions, and the node never waits for it.
package advice
