package fsm

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// A modelValue is the value of a lock.
type modelValue struct {
	value string
	token api.Token
	at    api.Instant
}

// store lets only a lock's holder write its value, while the grant that it presents lasts.
func (m *model) store(c *api.Command) api.Result {
	refusal := api.Result{Status: api.StatusNotHeld}
	for _, ref := range c.Within {
		g := m.grant(ref.Grant)
		if g == nil || g.session != ref.Session || g.kept || g.byValue() || g.named(c.Specs[0].Name) == nil {
			continue
		}
		if g.session != api.ReservedSession && m.sessions[g.session].secret.Proof() != ref.Proof ||
			g.session == api.ReservedSession && ref.Proof != g.proof {
			continue
		}
		n := g.named(c.Specs[0].Name)
		switch {
		case n.Kind == api.KindSemaphore:
			refusal = api.Result{Status: api.StatusKindConflict}
		case n.Mode == api.Shared:
			refusal = api.Result{Status: api.StatusModeConflict}
		default:
			m.values[n.Name] = (modelValue{c.Body, n.token, m.now})
			if c.Body == "" {
				delete(m.values, n.Name)
			}
			return api.Result{Status: api.StatusOK, Grant: g.id, Token: n.token}
		}
	}
	return refusal
}

func (m *model) printValues(b *strings.Builder) {
	for _, name := range slices.Sorted(maps.Keys(m.values)) {
		v := m.values[name]
		fmt.Fprintf(b, "%s has %q of %d, %d old\n", name, v.value, v.token, m.now.Sub(v.at))
	}
}

// printValuesOf prints a View's values as printValues prints the model's.
func printValuesOf(b *strings.Builder, v *View) {
	for s := range v.stored.Ascend {
		shown := v.Lock(s.name).Stored
		fmt.Fprintf(b, "%s has %q of %d, %d old\n", s.name, shown.Value, shown.Token, shown.Age)
	}
}
