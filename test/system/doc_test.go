// Package system runs real lockd processes under real faults: kills, pauses, restarts, network
// partitions and connection resets. The tests need root (for network namespaces), iproute2 and
// nftables. They are behind the build tag `system`, so `go test ./...` needs none of that. Run them
// with `make test-system`.
//
// Measured times are logged instead of asserted, because hosts are noisy. The tests assert order,
// outcomes, and the lower bounds that safety requires.
package system
