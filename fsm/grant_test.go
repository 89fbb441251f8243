package fsm

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/fsm/internal/credential"
	"github.com/lockd-io/lockd/fsm/internal/quota"
)

//fault:chain-proves-any-grant
func TestNarrowProofProvesOneGrant(t *testing.T) {
	s := New()
	id := apply(s, api.Command{Op: api.OpOpen, Nonce: api.Nonce{Lo: 1}, Secret: api.Secret{1}, TTL: api.Hour}).Session
	own := api.GrantRef{Session: id, Grant: 1, Proof: api.Secret{1}.Proof()}
	given := own.Narrow()
	edited := api.GrantRef{Session: id, Grant: 2, Proof: given.Proof}
	for ref, want := range map[api.GrantRef]bool{own: true, given: true, edited: false, edited.Narrow(): false} {
		if got := s.proves(ref); got != want {
			t.Errorf("%+v is accepted: %v, want %v", ref, got, want)
		}
	}
}

// Grants share terms only if these are equal, and later grants do not change them.
func TestSharedTerms(t *testing.T) {
	quotas, cache := quota.New(), make(termsCache)
	a, b := quotas.Identify("a"), quotas.Identify("b")
	kept := make(map[*terms]terms)
	for span := range api.Duration(3 * sharedSpansMax) {
		plain := terms{span: span, identity: a}
		first := cache.keep(plain)
		for _, want := range []terms{
			plain, {span: span}, {span: span, identity: b}, {span: span, identity: a, proof: credential.Unprovable()},
		} {
			kept[cache.keep(want)] = want
		}
		if cache.keep(plain) != first {
			t.Errorf("two grants with span %d do not share their terms", span)
		}
	}
	for got, want := range kept {
		if *got != want {
			t.Errorf("terms are %+v, want %+v", *got, want)
		}
	}
}

// Every client address can be an identity, so the cache must not outlive their accounts.
func TestTermsOfIdleIdentitiesAreEvicted(t *testing.T) {
	s := New()
	busy := s.quotas.Identify("busy")
	s.quotas.Add(busy, quota.Grants, 1)
	s.terms.keep(terms{identity: busy})
	for i := range 1000 {
		s.terms.keep(terms{identity: s.quotas.Identify(strconv.Itoa(i))})
	}
	s.Apply(1, 1, &Entry{Term: 1})
	require.Less(t, len(s.terms), 500)
	require.Contains(t, s.terms, busy)
}
