// Package jepsen tests lock services in the style of Jepsen. Clients exercise a service (package
// workload) and record every call and response (history). Checkers compare the history with what a
// lock service is allowed to do (model, verdict), and a report visualizes it (report). None of this
// is specific to lockd: it works with any backend.Backend.
//
// The tests in this package run against real lockd processes, either with injected faults (build
// tag jepsen, package rig) or with a bug planted in the code (build tag planted).
//
// Package trial tests any lock service under faults instead, through an adapter in any language
// (driver, hosts). The module adapters uses it to compare services.
//
// This tree also holds the other checks of the whole project: systemtest, the architecture rules
// (rules), mutation tests (faults), the frozen formats (frozen), and the benchmarks (harness),
// which includes the subcommands "lockd bench" and "lockd jepsen".
package jepsen
