// Package testbed injects faults into a cluster of real `lockd serve` processes. Each node has its
// own network namespace and disk image, and the clients share another namespace. The rig needs
// root, util-linux and e2fsprogs, and modifies only what it creates. A rootless rig has proxies and
// plain directories instead, and lacks the faults that need a disk image.
//
// A Fault begins, lasts for a while, and is undone. A Nemesis injects faults in an order derived
// from a seed, and records their times. A Trial runs one, and checks the cluster afterwards.
package testbed
