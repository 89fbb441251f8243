// Package jepsen tests lock services as Jepsen does. Clients use a service under
// difficult conditions (workload), and record what they are answered (history).
// Checkers judge the history by what a lock service may answer (model, verdict), and a
// report draws it (report). Up to here nothing is specific to lockd: any
// backend.Backend can be tested.
//
// The tests in this package, behind the build tags jepsen and planted, do that with
// real lockd processes: while faults are injected (rig), and with a fault planted in
// the code.
package jepsen
