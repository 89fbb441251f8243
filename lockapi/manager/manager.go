package manager

import (
	"errors"
	"fmt"
	"sync"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
)

// A Service is a lock service that a manager uses.
type Service struct {
	// Name determines the service's position in AcquireAll's order. All programs that acquire locks
	// from several services together must use the same names. It may be empty if the manager has
	// only one service.
	Name string
	// Client acquires all locks of the service. The manager does not close it.
	Client *lockapi.Client
}

// A Manager acquires locks by their registered names. It is safe for concurrent use.
type Manager struct {
	// mu guards the fields below, and the fields of grants and counts. It is never held while
	// calling a client.
	mu       sync.Mutex
	services map[string]*service // by name
	locks    map[string]*lock    // by name
}

// A service is a Service and the manager's state for it.
type service struct {
	Service
	others map[*service]bool // services proven to be distinct from this one
}

// A lock is a registered lock. Only counts is mutable.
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
	}
}

// Register adds a lock under a name that is local to this manager. wants are the locks that the
// name stands for on the service, usually one, created by lockapi.Exclusive, Shared or Permits.
// They are acquired atomically. Two names may refer to the same lock, for example for reading and
// for writing; AcquireAll refuses to acquire both together.
//
// Register sends nothing, and changes nothing on error. The error is lockapi.ErrInvalid if the name
// is empty or taken, wants is empty or invalid, or s conflicts with an earlier Service: each
// service has one client, and needs a name if there are several.
func (m *Manager) Register(name string, s Service, wants ...lockapi.LockSpec) error {
	if err := m.register(name, s, append([]lockapi.LockSpec(nil), wants...)); err != nil {
		return fmt.Errorf("manager: register %s: %w", usertext.Quote(name), err)
	}
	return nil
}

func (m *Manager) register(name string, s Service, wants []lockapi.LockSpec) error {
	if !api.ValidName(name) {
		return fmt.Errorf("%w: the name must be 1 to %d bytes of UTF-8, without NUL", lockapi.ErrInvalid, api.NameSizeMax)
	}
	if err := checkWants(s.Client, wants); err != nil {
		return err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locks[name] != nil {
		return fmt.Errorf("%w: the name is already registered", lockapi.ErrInvalid)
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
		return fmt.Errorf("%w: no lock specs: pass at least one, such as lockapi.Exclusive(name)", lockapi.ErrInvalid)
	case c == nil:
		return fmt.Errorf("%w: Service.Client is nil", lockapi.ErrInvalid)
	}
	return errors.Unwrap(c.All(wants...).Validate()) // without the prefix "acquire"
}

// checkService validates a new service. mu is held.
func (m *Manager) checkService(s Service) error {
	for _, other := range m.services {
		switch {
		case other.Name == s.Name:
			return fmt.Errorf("%w: the service %q already has another client: use that client, or a different Service.Name",
				lockapi.ErrInvalid, s.Name)
		case other.Client == s.Client:
			return fmt.Errorf("%w: the client already belongs to the service %q", lockapi.ErrInvalid, other.Name)
		case other.Name == "" || s.Name == "":
			return fmt.Errorf("%w: there are several services: each needs a Service.Name", lockapi.ErrInvalid)
		}
	}
	return nil
}
