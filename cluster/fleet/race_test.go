//go:build race

package fleet

// fleetsMax is lower because the race detector slows down TLS handshakes.
const fleetsMax = 1
