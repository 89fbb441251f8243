// Package dashboard tests the dashboard in Chromium against a three-node cluster, and takes the
// screenshots for the documentation. It is a separate module, to keep the browser driver out of
// lockd's dependencies. Run it with:
//
//	.ci/deps browser
//	go test -C test/dashboard -tags browser
package dashboard
