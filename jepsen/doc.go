// Package jepsen tests lock services in the style of Jepsen: clients record every call and
// response, and checkers decide whether a correct service could have produced that history. It is
// the library behind `lockd-jepsen`, and most of it works with any lock service.
//
//   - [Check], [CheckHolds] and [CheckTrace] check what clients have recorded. Package history
//     defines the formats, and package workload has such clients.
//   - [RunLoad] and [RunEngine] run a workload against a service, and check it. They inject no
//     faults: kill or partition servers while they run.
//   - Package suite starts lockd processes and tests them under faults, with or without root.
//   - An [Adapter] starts any lock service and tests it under faults, through a program in any
//     language.
//
// README.md in this directory describes the checks, the workloads and the faults.
package jepsen
