package fsm

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// Grants share terms only if these are equal, and later grants do not change them.
func TestSharedTerms(t *testing.T) {
	quotas := newQuotas()
	a, b := quotas.Identify("a"), quotas.Identify("b")
	kept := make(map[*terms]terms)
	for span := range api.Duration(3 * sharedSpansMax) {
		plain := terms{span: span, identity: a}
		first := plain.keep()
		for _, want := range []terms{
			plain, {span: span}, {span: span, identity: b}, {span: span, identity: a, proof: noProof},
		} {
			kept[want.keep()] = want
		}
		if plain.keep() != first {
			t.Errorf("two grants with span %d do not share their terms", span)
		}
	}
	for got, want := range kept {
		if *got != want {
			t.Errorf("terms are %+v, want %+v", *got, want)
		}
	}
}
