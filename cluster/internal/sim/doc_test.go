// Package sim simulates a cluster of state machines on one goroutine, in simulated time. Replicas
// lag, restart and install each other's snapshots. Leaders change, take over twice in a term, and
// send Readings that arrive late. Clients retry through any node, pause and crash, over a network
// that delays, duplicates and loses messages. Clocks drift by as much as the guarantees tolerate.
// Everything follows from a seed.
//
//	go test ./cluster/internal/sim -run TestSimulation -seeds 10000
//	go test ./cluster/internal/sim -run TestSimulation -seed 4711
//
// The state machine, the leader's clock and the clients' leases are the real ones. Raft is one log.
// The package contains only tests.
package sim
