// Package lockdrun checks the table of how a run ends, in testdata/endings.md, on real processes,
// terminals and units.
package lockdrun
