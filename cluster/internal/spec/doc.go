// Package spec holds the Spin models of the lease argument, and the tests that tie them to the
// code. docs/internals/leases.md has the argument, its rules and the results.
//
//	takeover.pml  machine time across elections, takeovers and Readings
//	session.pml   renewals, max holds, drifting clocks and revivals
//	restore.pml   the wait after a restore
//
// testdata has traces of each model: random walks, and a counterexample for each rule that can be
// dropped. go test replays them on the real code, which must agree with every step of a walk, and
// stay safe through every counterexample. That needs no Spin.
//
// The build tag spin adds the tests that run it:
//
//	make spec                  check the smallest bounds, and that the traces are current
//	make spec ARGS=-large      check larger bounds too
//	make spec ARGS=-rewrite    write the traces after a change of a model
package spec
