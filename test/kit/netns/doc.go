// Package netns turns one Linux machine into several hosts that can fail separately. A Host is a
// network namespace, and a Network forwards packets between hosts as its Rules decide.
//
// The namespaces have no names, so any number of networks can exist at the same time, and a crash
// leaves none to clean up. The package needs root, and modifies only what it creates. On other
// systems, the constructors fail with errors.ErrUnsupported.
//
// NewLoopback is the exception: it applies the same rules in TCP proxies, as any user.
package netns
