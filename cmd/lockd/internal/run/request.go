package run

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/internal/cli"
	"github.com/lockd-io/lockd/lockapi"
)

// A lockRequest is what run acquires: all names in the same mode.
type lockRequest struct {
	names          []string
	need           uint32 // how many of names are enough; 0 is all
	shared         bool
	permits, limit uint32
}

// check returns an error if the flags contradict each other. permits and limit tell which
// numbers were given, on the command line or in the environment: --permits 0 is an
// error, no --permits means a lock.
func (r *lockRequest) check(permits, limit bool) error {
	switch {
	case r.shared && (permits || limit):
		return cli.Usagef("--shared is for locks, --permits and --limit are for semaphores: use one or the other")
	case permits && !limit:
		return cli.Usagef("--permits %d needs --limit, the number of permits that the semaphore has in total", r.permits)
	case limit && !permits:
		return cli.Usagef("--limit %d needs --permits, the number of permits to hold", r.limit)
	case permits && r.permits == 0:
		return cli.Usagef("--permits 0: must be at least 1")
	case r.permits > r.limit:
		return cli.Usagef("--permits %d is more than the semaphore has (--limit %d): they could never be held", r.permits, r.limit)
	case int(r.need) > len(r.names):
		return cli.Usagef("--need %d: there are only %d names", r.need, len(r.names))
	case len(r.names) > fsm.SpecsMax:
		return cli.Usagef("%d names: %s", len(r.names), fsm.LimitSpecs)
	}
	for i, name := range r.names {
		switch {
		case !fsm.ValidName(name):
			return cli.Usagef("%q is not a valid name (%s)", name, fsm.LimitName)
		case slices.Contains(r.names[:i], name):
			return cli.Usagef("%q is given twice", name)
		}
	}
	return nil
}

// wants are the names with their mode, for lockapi.
func (r *lockRequest) wants() []lockapi.LockSpec {
	var wants []lockapi.LockSpec
	for _, name := range r.names {
		switch {
		case r.permits > 0:
			wants = append(wants, lockapi.Permits(name, int(r.permits), int(r.limit)))
		case r.shared:
			wants = append(wants, lockapi.Shared(name))
		default:
			wants = append(wants, lockapi.Exclusive(name))
		}
	}
	return wants
}

// of is what lockapi acquires.
func (r *lockRequest) of(client *lockapi.Client) *lockapi.All {
	if r.need > 0 {
		return client.Some(int(r.need), r.wants()...)
	}
	return client.All(r.wants()...)
}

// String has the names, for messages.
func (r lockRequest) String() string {
	const named = 3
	var quoted []string
	for _, name := range r.names[:min(len(r.names), named)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	if more := len(r.names) - named; more > 0 {
		quoted = append(quoted, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(quoted, ", ")
}

// A heldName is one name in LOCKD_GRANTS.
type heldName struct {
	Name    string        `json:"name"`
	Token   lockapi.Token `json:"token,string"`
	Mode    string        `json:"mode"` // exclusive, shared, permits
	Permits uint32        `json:"permits,omitempty"`
}

// held are the names for LOCKD_GRANTS, in the order of the command line.
func (r *lockRequest) held(tokenOf func(name string) lockapi.Token) []heldName {
	mode := "exclusive"
	switch {
	case r.permits > 0:
		mode = "permits"
	case r.shared:
		mode = "shared"
	}
	var all []heldName
	for _, name := range r.names {
		if token := tokenOf(name); token != 0 { // with --need, some may not be held
			all = append(all, heldName{name, token, mode, r.permits})
		}
	}
	return all
}

// chainSizeMax is more than the value of cli.WithinVariable has.
const chainSizeMax = fsm.WithinMax * len("18446744073709551615:18446744073709551615:0123456789abcdef ")

// Variables returns the names of the variables that run sets for its command.
func Variables() []string {
	return []string{"LOCKD_NAME", "LOCKD_TOKEN", "LOCKD_GRANTS", cli.WithinVariable}
}

// environment is the command's: that of this process, and the variables about its locks. chain is for nested runs.
func environment(held []heldName, chain string) []string {
	own := []string{
		"LOCKD_NAME=" + held[0].Name, "LOCKD_TOKEN=" + held[0].Token.String(), "LOCKD_GRANTS=" + plainJSON(held), cli.WithinVariable + "=" + chain,
	}
	// If a variable is there twice, some programs use the first: in a nested run, that
	// would be the outer run's token.
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool {
		key, _, _ := strings.Cut(v, "=")
		return slices.Contains(Variables(), key)
	})
	return append(inherited, own...)
}

// plainJSON is JSON in which <, > and & are not escaped for HTML.
func plainJSON(v any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic("lockd: " + err.Error()) // strings and numbers
	}
	return strings.TrimSuffix(text.String(), "\n")
}
