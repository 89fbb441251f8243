package mem

import (
	"context"
	"fmt"
	"net/url"
	"sync"

	"github.com/lockd-io/lockd/lockapi/backend"
)

func init() { backend.Register("mem", (&registry{machines: make(map[string]*machine)}).open) }

// A registry maps names to state machines.
type registry struct {
	mu       sync.Mutex // guards machines
	machines map[string]*machine
}

// open opens mem://NAME. It rejects other URL components, which would have no effect.
func (h *registry) open(_ context.Context, u *url.URL) (backend.Backend, error) {
	if u.Opaque != "" || u.User != nil || u.Path != "" || u.RawQuery != "" || u.Fragment != "" {
		return nil, fmt.Errorf("mem: %w: the URL must be mem://NAME", backend.ErrInvalid)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	m := h.machines[u.Host]
	if m == nil {
		m = newMachine()
		h.machines[u.Host] = m
	}
	return m.backend(), nil
}
