// Package kit provides the small helpers that any test can use. It imports only the standard
// library. The packages below it need more: servers starts lockd, for example, and netns and
// tcpproxy break its network.
package kit
