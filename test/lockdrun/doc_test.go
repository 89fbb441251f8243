// Package lockdrun checks the table of how a run ends, in docs/reference/lockd-run.md, on real
// processes, terminals and units.
package lockdrun
