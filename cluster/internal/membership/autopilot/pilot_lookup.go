package autopilot

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"github.com/lockd-io/lockd/internal/wait"
)

// lookupTimeout ends a call of Options.Discover that hangs. It lets a resolver finish, which needs
// 5 s for each search domain while its first server is down.
const lookupTimeout = time.Minute

// lookUp polls discovery once per interval, while the state needs that.
func (p *Pilot) lookUp(ctx context.Context) {
	for {
		select {
		case <-p.wakeLook:
		case <-ctx.Done():
			return
		}
		for needed := true; needed && ctx.Err() == nil; {
			asked := p.now()
			limited, cancel := context.WithTimeout(ctx, lookupTimeout)
			needed = p.lookUpOnce(limited)
			cancel()
			wait.For(ctx, nil, asked+p.options.Interval-p.now())
		}
	}
}

// lookUpOnce reports whether another lookup is needed.
func (p *Pilot) lookUpOnce(ctx context.Context) (needed bool) {
	defer p.Wake()
	asked := p.now()
	addresses, err := p.options.Discover(ctx)
	answer := p.locate(ctx, addresses)
	p.with(func(s *State) {
		s.Listed(asked, answer, err)
		needed = s.NeedsLookups()
	})
	return needed
}

// locate says which of the listed addresses are this replica's. Discovery can return a name for
// each replica, so it resolves only those that have led here, unless its leader cannot reach it:
// it might then advertise the wrong address.
func (p *Pilot) locate(ctx context.Context, listed []string) map[string]Ownership {
	var likely []string
	p.with(func(s *State) {
		unreached := s.Attached() != nil && !s.reached
		likely = slices.DeleteFunc(slices.Clone(listed), func(address string) bool {
			_, err := netip.ParseAddrPort(address)
			return err != nil && address != s.Address && !s.hasReachedSelf(address) && !unreached
		})
	})
	own := p.options.Locate(ctx, likely)
	answer := make(map[string]Ownership, len(listed))
	for _, address := range listed {
		answer[address] = own[address]
	}
	return answer
}
