// Package suite tests lockd under faults. It is the library behind `lockd-jepsen run`, and needs
// Linux.
//
// A Workload is a value: a name, what it needs of the host, and a bed on which its clients run.
// Workloads lists them all. Workload.Run runs one, checks what its clients have recorded, and
// writes report.html. "Add a workload" in jepsen/README.md shows how to write another.
//
// The tests in this directory use the same workloads. With the tags root and long, TestPlanted
// checks that they detect bugs that are planted in lockd.
package suite
