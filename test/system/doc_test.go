//go:build root

// Package system runs real lockd processes under real faults: kills, pauses, restarts, network
// partitions and connection resets. The tests need root (for network namespaces), iproute2 and
// nftables. They are behind the build tag `root`, so `go test ./...` needs none of that. Run them
// with `make test-system`.
//
// Measured times are logged instead of asserted, because hosts are noisy. The tests assert order,
// outcomes, and the lower bounds that safety requires.
//
// A test belongs here if only real processes, kernels or disks can show its result. Packages
// cluster and wholecluster have the faults that virtual time can simulate, and the jepsen workloads
// have random ones.
//
// Under -short there are fewer rounds and less load. Most tests mainly wait, so they run in
// parallel. A test runs alone if it needs all CPUs or depends on a short timeout, and programs are
// compiled before t.Parallel, so that the compiler does not starve other tests' nodes.
package system
