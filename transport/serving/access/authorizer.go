package access

import (
	"log/slog"

	"github.com/lockd-io/lockd/internal/reload"
	"github.com/lockd-io/lockd/transport/serving/usage"
)

// Options configures an Authorizer. The zero value is valid.
type Options struct {
	// Policy is the path of the policy file, which is reloaded when it changes. If it is empty,
	// clients may do everything, but on encrypted connections only what their certificate allows.
	Policy string
	// Audit receives denials and operator actions, unless it is nil. The caller retains ownership.
	Audit *Audit
	// Logger reports policy reloads and their failures. If it is nil, nothing is logged.
	Logger *slog.Logger
}

// An Authorizer checks the rights of a node's clients. All methods are safe for concurrent use.
type Authorizer struct {
	policy *reload.Value[*Policy] // nil without a policy
	audit  *Audit
	needs  map[string]*Need
}

// Open returns an authorizer, or the error from Load.
func Open(o Options) (*Authorizer, error) {
	a := &Authorizer{audit: o.Audit, needs: make(map[string]*Need)}
	all := Needs()
	for i := range all {
		a.needs[all[i].Action] = &all[i]
	}
	if o.Policy == "" {
		return a, nil
	}
	var err error
	a.policy, err = reload.Open(o.Logger, func() (*Policy, error) { return Load(o.Policy) }, o.Policy)
	if err != nil {
		return nil, err
	}
	return a, nil
}

// Close stops reloading the policy. The last one stays in force.
func (a *Authorizer) Close() {
	if a.policy != nil {
		a.policy.Close()
	}
}

// PolicyHash returns a hash of the policy in force, for comparison across nodes, or "" if there is
// none.
func (a *Authorizer) PolicyHash() string {
	if a.policy == nil {
		return ""
	}
	return a.policy.Get().hash
}

// PolicyChanged returns a channel that is closed once a newer policy is in force, or nil if there
// is no policy.
func (a *Authorizer) PolicyChanged() <-chan struct{} {
	if a.policy == nil {
		return nil
	}
	return a.policy.Changed()
}

// Failure returns an error if the policy file is currently invalid and an earlier version is in
// force.
func (a *Authorizer) Failure() error {
	if a.policy == nil {
		return nil
	}
	return a.policy.Failure()
}

// IsAct reports whether an action is an operator's: see Need.Act.
func (a *Authorizer) IsAct(action string) bool {
	need := a.needs[action]
	return need != nil && need.Act
}

// Rank returns how much of its per-node quotas a client may use for an action.
func (a *Authorizer) Rank(action string) usage.Rank {
	if need := a.needs[action]; need != nil {
		return need.Rank
	}
	return usage.Ordinary
}

// HasPolicy reports whether there is a policy. Auth tokens are meaningless without one.
func (a *Authorizer) HasPolicy() bool { return a.policy != nil }
