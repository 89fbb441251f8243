// Package matrix tries every kind of client on every kind of deployment, with the real programs,
// and checks the table in testdata/combinations.md. `.ci/deps matrix` installs them.
//
//	go test -tags external ./test/external/matrix
package matrix
