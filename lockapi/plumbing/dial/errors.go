package dial

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/lockd-io/lockd/internal/pki"
	"github.com/lockd-io/lockd/lockapi/backend"
)

var (
	// ErrClear prevents an eavesdropper from stealing the auth token.
	ErrClear = errors.New("refusing to send the auth token over an unencrypted connection: " +
		"use TLS, or a node on this host")
	// ErrSilent means that a node did not respond in time.
	ErrSilent = errors.New("no response")
)

// Cause returns the useful part of a connection error, without the address and operation. It
// returns nil if err has no such part.
func Cause(err error) error {
	var errno syscall.Errno
	var op *net.OpError
	var problem *pki.Problem
	var overload *backend.OverloadError
	switch {
	case errors.As(err, &problem):
		return problem
	case errors.As(err, &overload):
		return overload
	case errors.As(err, &errno):
		return errno
	case errors.As(err, &op):
		return op.Err
	case errors.Is(err, context.DeadlineExceeded):
		return ErrSilent
	}
	return nil
}
