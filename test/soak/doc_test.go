// Package soak tests that a cluster does not degrade with age. Clients of every protocol use ever
// new names, identities, sessions, jobs, keys and leases, while leadership moves, certificates are
// rotated, and two of three nodes restart. The third node is never restarted, and is measured.
//
// The first half of a run fills the node's bounded histories. The test fails if a measurement is
// higher in the last quarter than in the third. Latency depends on the host's load, so at the end
// it is compared with a new cluster's instead. The test takes two hours, and needs the tag long:
//
//	go test -tags long -timeout 0 -v ./test/soak
//	gnuplot -c test/soak/graphs.gnuplot bin/soak/samples.csv >soak.svg
//
// A shorter run needs more load to fill the histories in time, such as -duration 40m -pace 2.5.
//
// Leaders, standbys and a job hold and want locks throughout, so the test also fails if the alarm
// for a stuck lock fires. That needs no load: -duration 20m -pace 0.5 -growth=false.
//
// bin/soak also gets the nodes' logs, and heap profiles for `go tool pprof -diff_base`.
package soak
