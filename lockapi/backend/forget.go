package backend

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/lockapi/capability"
)

// A Forgetter is a Backend whose service can lose its stored values in ordinary operation, as in a
// restart. It still executes every store. The client refuses those whose caller has not accepted
// the loss, before it sends them: a node's refusal could not rule out a copy at another node.
type Forgetter interface {
	// Forgets says when the service loses its state, and which settings prevent or accept that. It
	// returns "" if the service keeps its state, or its operator has accepted the loss.
	Forgets() string
}

// Forgets calls b's Forgets, and returns "" if b is no Forgetter.
func Forgets(b Backend) string {
	if f, ok := b.(Forgetter); ok {
		return f.Forgets()
	}
	return ""
}

// CheckKeeps returns an ErrUnsupported if a program requires what b refuses because it would not
// keep it.
func CheckKeeps(b Backend, required capability.Set) error {
	var refused []string
	if required.Values {
		refused = append(refused, "stored values")
	}
	if required.Detach {
		refused = append(refused, "detached locks")
	}
	//fault:require-ignores-refusals false
	if why := Forgets(b); why != "" && refused != nil {
		return fmt.Errorf("%w: Options.Require requires %s, which would not be kept: %s",
			ErrUnsupported, strings.Join(refused, " and "), why)
	}
	return nil
}

// CheckKept returns an ErrUnsupported if b might lose a value, and nil for "", which deletes one.
// option names the caller's way to accept the loss of this value alone.
func CheckKept(b Backend, value, option string) error {
	if why := Forgets(b); why != "" && value != "" {
		return fmt.Errorf("%w: the value would not be kept: %s. If only this value may be lost, use %s",
			ErrUnsupported, why, option)
	}
	return nil
}
