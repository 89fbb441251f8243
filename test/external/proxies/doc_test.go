// Package proxies runs the Go, Python and JavaScript clients through real proxies, which are
// configured by the text of docs/operate/proxies.md. `.ci/deps proxies` installs them.
//
//	go test -tags external ./test/external/proxies
package proxies
