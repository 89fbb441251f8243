// Package dashboard tests the dashboard in Chromium against a three-node cluster, and takes the
// screenshots for the documentation. Run it with:
//
//	.ci/deps browser
//	go test -C test/external/linked/dashboard -tags external
//
// To see what the tests see, add -args -screenshots DIRECTORY.
package dashboard
