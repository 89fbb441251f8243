//go:build !linux

package sdnotify

import "errors"

// Relay returns errors.ErrUnsupported: systemd runs only on Linux.
func (*Conn) Relay(func(state string) string) (address string, stop func(), err error) {
	return "", nil, errors.ErrUnsupported
}
