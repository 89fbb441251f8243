package fsm

import (
	"cmp"
	"slices"

	"github.com/lockd-io/lockd/fsm/api"
)

// force ends all holds of a name, one session's holds, or the hold with a token.
func (m *model) force(c *api.Command) api.Result {
	name := c.Specs[0].Name
	held := slices.DeleteFunc(m.holders(name), func(g *modelGrant) bool {
		return c.For != 0 && g.session != c.For || c.Token != 0 && g.named(name).token != c.Token
	})
	if len(held) == 0 {
		return api.Result{Status: api.StatusNotHeld}
	}
	slices.SortFunc(held, func(a, b *modelGrant) int {
		return cmp.Or(cmp.Compare(a.session, b.session), cmp.Compare(a.kind(), b.kind()), cmp.Compare(a.owner, b.owner),
			cmp.Compare(a.id, b.id))
	})
	r := api.ForcedOut(len(held))
	for _, g := range held {
		r.Token = max(r.Token, g.named(name).token)
		if g.session != 0 {
			m.addEvent(m.sessions[g.session], api.OutcomeLoss, 0, api.Result{
				Status: api.StatusForced, Grant: g.id, Token: g.first().token,
			})
		}
		m.endGrant(g)
	}
	return r
}
