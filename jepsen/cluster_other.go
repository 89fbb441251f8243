//go:build !linux

package jepsen

import (
	"context"
	"errors"
	"fmt"
)

var errNeedsLinux = fmt.Errorf("injecting faults into a cluster needs Linux: %w", errors.ErrUnsupported)

// Run needs Linux.
func (c *Cluster) Run(context.Context) (*Result, error) { return nil, errNeedsLinux }

// Demo needs Linux.
func (c *Cluster) Demo(context.Context) (*Result, error) { return nil, errNeedsLinux }
