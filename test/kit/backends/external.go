//go:build linux && external

package backends

const hasServers = true
