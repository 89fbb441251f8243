package access

import (
	"log/slog"

	"github.com/lockd-io/lockd/internal/reload"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Options configures a Guard. The zero value is valid.
type Options struct {
	// Policy is the path of the policy file, which is reloaded when it changes. If it is empty,
	// clients may do everything, but on encrypted connections only if they have a certificate.
	Policy string
	// Audit receives denials and operator actions, unless it is nil. The caller retains ownership.
	Audit *Audit
	// Logger reports policy reloads and their failures. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// A Guard authorizes a node's clients. All methods are safe for concurrent use.
type Guard struct {
	policy *reload.Value[*Policy] // nil without a policy
	audit  *Audit
	needs  map[string]*Need
}

// Open returns a guard, or the error from Load.
func Open(o Options) (*Guard, error) {
	g := &Guard{audit: o.Audit, needs: make(map[string]*Need)}
	all := Needs()
	for i := range all {
		g.needs[all[i].Action] = &all[i]
	}
	if o.Policy == "" {
		return g, nil
	}
	var err error
	g.policy, err = reload.Open(o.Logger, func() (*Policy, error) { return Load(o.Policy) }, o.Policy)
	if err != nil {
		return nil, err
	}
	return g, nil
}

// Close stops reloading the policy. The last one stays in force.
func (g *Guard) Close() {
	if g.policy != nil {
		g.policy.Close()
	}
}

// PolicyHash returns a hash of the policy in force, for comparison across nodes, or "" if there is
// none.
func (g *Guard) PolicyHash() string {
	if g.policy == nil {
		return ""
	}
	return g.policy.Get().hash
}

// Failure returns an error if the policy file is currently invalid and an earlier version is in
// force.
func (g *Guard) Failure() error {
	if g.policy == nil {
		return nil
	}
	return g.policy.Failure()
}

// IsAct reports whether an action is an operator's: see Need.Act.
func (g *Guard) IsAct(action string) bool {
	need := g.needs[action]
	return need != nil && need.Act
}

// Rank returns how much of its per-node quotas a client may use for an action.
func (g *Guard) Rank(action string) usage.Rank {
	if need := g.needs[action]; need != nil {
		return need.Rank
	}
	return usage.Ordinary
}

// HasPolicy reports whether there is a policy. Tokens are meaningless without one.
func (g *Guard) HasPolicy() bool { return g.policy != nil }
