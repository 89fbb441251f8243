// Package hosts turns one Linux machine into several hosts that can fail separately. A Host is a
// network namespace, and a Network forwards packets between hosts as a Rule decides. A Volume is a
// disk that can fill up, slow down, lose power and be restored from a copy.
//
// The package needs root, and for volumes e2fsprogs. It modifies only what it creates. On other
// systems, every constructor fails with errors.ErrUnsupported.
package hosts
