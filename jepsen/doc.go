// Package jepsen tests lock services in the style of Jepsen: clients record every call and
// response, and checkers decide whether a correct service could have produced that history. It is
// the library behind `lockd-jepsen`, and most of it works with any lock service.
//
//   - [Check] checks a recorded history. Package history defines the format, and package workload
//     has clients that record one.
//   - [RunLoad] and [RunEngine] run a workload against a service, and check it. They inject no
//     faults: kill or partition servers while they run.
//   - A [Cluster] starts lockd processes and tests them under faults, without root.
//   - An [Adapter] starts any lock service and tests it under faults, through a program in any
//     language.
//   - [Conformance] tests whether a lockd client, in any language, follows the protocol.
//
// README.md in this directory describes the checks, the workloads and the faults.
package jepsen
