package backend

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
)

// A Diagnoser is a Backend that can tell why its service does not respond. A lockapi.Client logs
// the diagnosis, and adds it to the error of a call whose context ends.
type Diagnoser interface {
	// Diagnose returns what keeps the service from responding, at which address, and what to do
	// about it. It returns nil if it knows of no problem or the backend is closed. It sends
	// nothing.
	Diagnose() error
	// ReportOutages logs the diagnosis to l within two seconds of the start of an outage, then once
	// a minute, and logs the outage's end. l may block. The caller must call stop once.
	ReportOutages(l *slog.Logger) (stop func())
}

// A Diagnosed error already contains the backend's diagnosis.
type Diagnosed interface {
	error
	// Diagnosis returns the message without the context's error.
	Diagnosis() string
}

// Explain adds d's diagnosis, if it has one, to the error of a call that got no response. It
// returns other errors unchanged. The result matches ErrUnavailable only if err does.
func Explain(d Diagnoser, err error) error {
	unavailable := errors.Is(err, ErrUnavailable)
	if errors.As(err, new(Diagnosed)) || !unavailable && !errors.Is(err, ErrUnknown) &&
		!errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
		return err
	}
	switch why := d.Diagnose(); {
	case why == nil, strings.Contains(err.Error(), why.Error()):
		return err
	case unavailable:
		return fmt.Errorf("%w: %w", err, why)
	default: // why might match ErrUnavailable, which would claim that the command had no effect
		return fmt.Errorf("%w: %s", err, why.Error())
	}
}
