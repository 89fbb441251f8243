package manager_test

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/manager"
)

// An invalid registration is rejected and changes nothing.
func TestRegisterRefuses(t *testing.T) {
	one, two := newMachine(t).service("one"), newMachine(t).service("two")
	m := manager.New()
	register(t, m, "a", one, lockapi.Exclusive("x"))
	x := []lockapi.LockSpec{lockapi.Exclusive("x")}
	for _, c := range []struct {
		name    string
		service manager.Service
		wants   []lockapi.LockSpec
		says    string
	}{
		{"a", one, x, "already registered"},
		{"", one, x, "1 to 512 bytes"},
		{"\xff", one, x, "UTF-8"},
		{"b", one, nil, "no lock specs"},
		{"b", one, []lockapi.LockSpec{lockapi.Exclusive("")}, "name"},
		{"b", one, []lockapi.LockSpec{lockapi.Permits("x", 3, 2)}, "permits"},
		{"b", one, []lockapi.LockSpec{lockapi.Exclusive("x"), lockapi.Shared("x")}, "names"},
		{"b", manager.Service{Name: "none"}, x, "Client is nil"},
		{"b", manager.Service{Name: "one", Client: two.Client}, x, "another client"},
		{"b", manager.Service{Name: "other", Client: one.Client}, x, `belongs to the service "one"`},
		{"b", manager.Service{Client: two.Client}, x, "needs a Service.Name"},
	} {
		err := m.Register(c.name, c.service, c.wants...)
		if !errors.Is(err, lockapi.ErrInvalid) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("Register(%q, %q, %v): %v", c.name, c.service.Name, c.wants, err)
		}
	}
	if n := len(m.Stats().Locks); n != 1 {
		t.Errorf("%d locks are registered", n)
	}
	register(t, m, "b", two, x...) // none of the refused services has stayed
}

// Names that cannot be acquired are all listed, and nothing is sent.
func TestNamesAreChecked(t *testing.T) {
	machine := newMachine(t)
	one := machine.service("")
	m := manager.New()
	register(t, m, "read", one, lockapi.Shared("x"))
	register(t, m, "write", one, lockapi.Exclusive("y"), lockapi.Exclusive("x"))
	register(t, m, "z", one, lockapi.Exclusive("z"))
	_, err := m.AcquireAll(t.Context(), "z", "what", "read", "z", "write", "who", "what")
	wrong := new(manager.NamesError)
	if !errors.As(err, &wrong) || !errors.Is(err, lockapi.ErrInvalid) {
		t.Fatalf("got %v; want a NamesError that is ErrInvalid", err)
	}
	want := manager.NamesError{
		Unknown: []string{"what", "who"}, Repeated: []string{"z", "what"}, Same: []string{"read", "write"},
	}
	if !reflect.DeepEqual(*wrong, want) {
		t.Errorf("got %+v; want %+v", *wrong, want)
	}
	if text := err.Error(); text != `manager: acquire: "what", "who": not registered; "z", "what": given more than once; `+
		`"read", "write": the same lock: acquire only one of them` {
		t.Errorf("got %v; want %v",
			text, `manager: acquire: "what", "who": not registered; "z", "what": given more than once; `+
				`"read", "write": the same lock: acquire only one of them`)
	}
	if _, err := m.AcquireAll(t.Context(), "read", "z", "write"); !errors.As(err, new(*manager.NamesError)) {
		t.Errorf("two names of one lock with another between them: %v", err)
	}
	_, err = m.AcquireAll(t.Context())
	assert.ErrorIs(t, err, lockapi.ErrInvalid, "without names")
	if one.Client.Session() != 0 {
		t.Error("the client has opened a session")
	}
}

// Too many locks for one command are refused before locks of other services are acquired.
func TestTooManyLocks(t *testing.T) {
	first, second := newMachine(t).service("1"), newMachine(t).service("2")
	m := manager.New()
	register(t, m, "other", first, lockapi.Exclusive("x"))
	names := []string{"other"}
	for i := range api.SpecsMax + 1 {
		names = append(names, strings.Repeat("x", i+1))
		register(t, m, names[i+1], second, lockapi.Exclusive(names[i+1]))
	}
	_, err := m.AcquireAll(t.Context(), names...)
	assert.ErrorIs(t, err, lockapi.ErrInvalid)
	if first.Client.Session() != 0 {
		t.Error("the first service was asked")
	}
	release(t, acquire(t, m, names[:len(names)-1]...))
}
