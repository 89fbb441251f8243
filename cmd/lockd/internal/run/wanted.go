package run

import (
	"syscall"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/cmd/lockd/internal/child"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A signalFlag is the value of --on-wanted.
type signalFlag struct {
	signal syscall.Signal // 0 if the flag is not set
	text   string
}

func (s *signalFlag) Set(text string) (err error) {
	s.text = text
	s.signal, err = child.ParseSignal(text)
	return err
}

func (s *signalFlag) String() string { return s.text }
func (s *signalFlag) Type() string   { return "signal" }

// checkRecalls rejects --on-wanted if the signal would never be sent.
func (f *runFlags) checkRecalls(b backend.Backend) error {
	if f.onWanted.signal == 0 {
		return nil
	}
	if !b.Capabilities().Recalls {
		return cli.Usagef("--on-wanted: %s does not notify holders; use a cluster or local://", f)
	}
	return nil
}

// wanted subscribes to the grant's recall for --on-wanted. Without that flag it returns nil.
func (f *runFlags) wanted(grant *lockapi.Grant) <-chan struct{} {
	if f.onWanted.signal == 0 {
		return nil
	}
	return grant.Wanted()
}
