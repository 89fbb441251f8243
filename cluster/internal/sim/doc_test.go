// Package sim simulates a cluster of state machines on one goroutine, in simulated time. Replicas
// lag, restart and install each other's snapshots; leaders change; and clients follow the client
// protocol over a network that delays, duplicates and loses messages. Some cache their
// grants, and miss recalls. Everything follows from a seed.
//
//	go test ./cluster/internal/sim -run TestSimulation -seeds 10000
//	go test ./cluster/internal/sim -run TestSimulation -seed 4711
//
// The package contains only tests, which use nothing but package fsm's exported API.
package sim
