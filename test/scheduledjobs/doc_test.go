// Package scheduledjobs checks that a tick ends in the same way in every client, and as
// testdata/ticks.md says. It also runs the conformance suite's job cases against `lockd run`, for
// which it has a driver.
//
// To add a case, add a row to that table, and its scenario to scenarios_test.go.
package scheduledjobs
