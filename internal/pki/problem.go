package pki

import "strings"

// A Problem is a TLS error that persists until an operator changes a file or a flag. Clients
// and nodes get it from certs.Credentials.Explain.
type Problem struct {
	Err    error  // the cause
	Advice string // empty if Err is self-explanatory
}

// Error implements error.
func (p *Problem) Error() string { return strings.TrimSuffix(p.Err.Error()+": "+p.Advice, ": ") }

// Unwrap returns the cause.
func (p *Problem) Unwrap() error { return p.Err }
