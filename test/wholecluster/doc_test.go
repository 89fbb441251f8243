// Package wholecluster tests clusters that have a past.
//
// A history applies dozens of random faults to one cluster, fixed or a fleet, in virtual time. Its
// servers and remote clients are the real ones, with Raft, TLS, gRPC, files and the default
// timeouts. Only the network is simulated. Disks and CPUs take no time, and no process is paused:
// package jepsen/suite has those faults.
//
// Every step checks safety: no lock has two holders, tokens rise, and no node fails, as one whose
// state has diverged would. Once the faults have ended, the cluster must settle by itself, and in
// the end, every waiter must get its lock.
//
// One history asserts no time limit, because chance decides how often a vote splits. After a single
// fault, grants must resume even while that fault lasts. If they stopped for at most half a TTL, no
// client that can reach the quorum may lose a lock or get an error.
//
// The time limits apply to percentiles of many histories, in tests with the build tag long:
//
//	go test -tags long ./test/wholecluster -run Times -v -timeout 0
//
// Some faults are gray: a link or a name server works badly instead of not at all. While they last,
// an operator might act. If grants have stopped, doctor must not be content, and a stop that
// ok-to-stop allows must not end them. A fleet must not count on a voter that stores nothing.
//
// Some clusters span sites, and a gray fault can affect a whole site's gateway. If the sites are
// distant, the heartbeat timeout, the TTL and all of a history's times are longer.
//
// A failure prints the steps so far, and the log of the last one. Its seed repeats the steps, but
// not the interleaving of goroutines or Raft's random timers, so repeat it many times:
//
//	go test ./test/wholecluster -seed 4711 -histories 1 -count 20
package wholecluster
