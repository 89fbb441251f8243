package manager

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi"
)

// A Service is a lock service as a manager uses it.
type Service struct {
	// Name is the place of the service in the order of AcquireAll. All programs that acquire
	// locks of several services together must use the same names. It may be empty in a
	// manager with only one service.
	Name string
	// Client acquires all locks of the service. The manager does not close it.
	Client *lockapi.Client
}

// A Manager acquires locks by the names under which they were registered. Any number of
// goroutines may use it.
type Manager struct {
	// mu guards the fields below and those of grants and counts. It is never held while a
	// client is called.
	mu       sync.Mutex
	services map[string]*service // by name
	locks    map[string]*lock    // by name
	grants   map[*grant]struct{} // that have not ended
}

// A service is a Service, with what the manager knows of it.
type service struct {
	Service
	others map[*service]bool // services that are certainly not this one
}

// A lock is a registered lock. Only counts changes.
type lock struct {
	name    string
	service *service
	wants   []lockapi.LockSpec
	counts  LockStats
}

// New returns a Manager without locks.
func New() *Manager {
	return &Manager{
		services: make(map[string]*service),
		locks:    make(map[string]*lock),
		grants:   make(map[*grant]struct{}),
	}
}

// Register adds a lock under a name, which is only known to this manager. The wants are what
// it means at the service: made by lockapi.Exclusive, Shared and Permits, usually one. Several
// are held together or not at all. Two names may mean the same lock, for example to read and to
// write it; AcquireAll refuses to acquire them together.
//
// Nothing is sent. On error nothing has changed. The error is lockapi.ErrInvalid if the name is
// empty or taken, the wants are missing or invalid, or the Service conflicts with an earlier
// one: a service has one client, and if there are several, each has a name.
func (m *Manager) Register(name string, s Service, wants ...lockapi.LockSpec) error {
	if err := m.register(name, s, append([]lockapi.LockSpec(nil), wants...)); err != nil {
		return fmt.Errorf("manager: register %q: %w", name, err)
	}
	return nil
}

func (m *Manager) register(name string, s Service, wants []lockapi.LockSpec) error {
	if !fsm.ValidName(name) {
		return fmt.Errorf("%w: the name must have 1 to %d bytes of UTF-8, without NUL", lockapi.ErrInvalid, fsm.NameSizeMax)
	}
	if err := checkWants(s.Client, wants); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locks[name] != nil {
		return fmt.Errorf("%w: the name is registered already", lockapi.ErrInvalid)
	}
	at := m.services[s.Name]
	if at == nil || at.Client != s.Client {
		if err := m.checkService(s); err != nil {
			return err
		}
		at = &service{Service: s, others: make(map[*service]bool)}
		m.services[s.Name] = at
	}
	m.locks[name] = &lock{name: name, service: at, wants: wants}
	return nil
}

func checkWants(c *lockapi.Client, wants []lockapi.LockSpec) error {
	switch {
	case len(wants) == 0:
		return fmt.Errorf("%w: no wants: say what the name means, for example lockapi.Exclusive(name)", lockapi.ErrInvalid)
	case c == nil:
		return fmt.Errorf("%w: Service.Client is nil", lockapi.ErrInvalid)
	}
	return errors.Unwrap(c.All(wants...).Validate()) // without the prefix "acquire"
}

// checkService checks a service that the manager does not have yet. mu is held.
func (m *Manager) checkService(s Service) error {
	for _, other := range m.services {
		switch {
		case other.Name == s.Name:
			return fmt.Errorf("%w: the service %q has another client already: use that one, or another Service.Name for another service", lockapi.ErrInvalid, s.Name)
		case other.Client == s.Client:
			return fmt.Errorf("%w: the client belongs to the service %q already", lockapi.ErrInvalid, other.Name)
		case other.Name == "" || s.Name == "":
			return fmt.Errorf("%w: there are several services: each needs a Service.Name", lockapi.ErrInvalid)
		}
	}
	return nil
}

// ReleaseAll releases all locks that were acquired through the manager and have not ended. It
// returns all errors, joined; each is as that of Hold.Release. An acquire that is in progress
// may succeed afterwards: end its ctx first.
func (m *Manager) ReleaseAll(ctx context.Context) error {
	m.mu.Lock()
	all := slices.Collect(maps.Keys(m.grants))
	m.mu.Unlock()
	return errors.Join(releaseEach(ctx, all)...)
}
