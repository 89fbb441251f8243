//go:build linux && !external

package backends

// HasServers reports whether the tests can start Redis and etcd.
const HasServers = false
