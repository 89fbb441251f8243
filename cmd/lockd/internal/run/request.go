package run

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A lockRequest is what run acquires: all names in the same mode.
type lockRequest struct {
	names             []string
	need              uint32 // how many of the names to acquire; 0 means all
	shared            bool
	permits, limit    uint32
	who, why, holdKey string
	resumes           []api.LockSpec // what the ticket of --resume says about names
}

// check rejects contradictory flags. permits and limit report which of the two were set: --permits
// 0 is an error, whereas no --permits means a lock.
func (r *lockRequest) check(permits, limit bool) error {
	switch {
	case r.shared && (permits || limit):
		return cli.Usagef("--shared is for locks, --permits and --limit are for semaphores: use one or the other")
	case permits && !limit:
		return cli.Usagef("--permits %d needs --limit, the semaphore's total number of permits", r.permits)
	case limit && !permits:
		return cli.Usagef("--limit %d needs --permits, the number of permits to hold", r.limit)
	case permits && r.permits == 0:
		return cli.Usagef("--permits 0: must be at least 1")
	case r.permits > r.limit:
		return cli.Usagef("--permits %d exceeds --limit %d: the permits could never be held", r.permits, r.limit)
	case int(r.need) > len(r.names):
		return cli.Usagef("--need %d: there are only %d names", r.need, len(r.names))
	case len(r.names) > api.SpecsMax:
		return cli.Usagef("%d names: %s", len(r.names), api.LimitSpecs)
	}
	for i, name := range r.names {
		switch {
		case !api.ValidName(name):
			return cli.Usagef("%s is not a valid name (%s)", usertext.Quote(name), api.LimitName)
		case slices.Contains(r.names[:i], name):
			return cli.Usagef("%q is given twice", name)
		}
	}
	return nil
}

// specs returns the names with their mode.
func (r *lockRequest) specs() []lockapi.LockSpec {
	var specs []lockapi.LockSpec
	for _, name := range r.names {
		switch {
		case r.permits > 0:
			specs = append(specs, lockapi.Permits(name, int(r.permits), int(r.limit)))
		case r.shared:
			specs = append(specs, lockapi.Shared(name))
		default:
			specs = append(specs, lockapi.Exclusive(name))
		}
	}
	return specs
}

// lock returns the handle that acquires the request.
func (r *lockRequest) lock(client *lockapi.Client) *lockapi.All {
	all := client.All(r.specs()...)
	if r.need > 0 {
		all = all.WithNeed(int(r.need))
	}
	return all.WithNote(r.who, r.why).WithHoldKey(r.holdKey)
}

// blocker says what keeps the request from one of its locks, or returns "".
func (r *lockRequest) blocker(lock *api.LockView) string {
	want := api.LockSpec{Kind: api.KindLock, Mode: api.Exclusive}
	switch {
	case r.permits > 0:
		want = api.LockSpec{Kind: api.KindSemaphore, Mode: api.Counted}
		want.Permits, want.Limit = api.Permits(r.permits), api.Permits(r.limit)
	case r.shared:
		want.Mode = api.Shared
	}
	return cli.Blocker(lock, want, r.holdKey, time.Now())
}

// String formats the names for messages.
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

// held returns the entries of LOCKD_GRANTS, in command-line order.
func (r *lockRequest) held(tokenOf func(name string) lockapi.Token) []heldName {
	var all []heldName
	for i, name := range r.names {
		h, isShared := heldName{name, tokenOf(name), "exclusive", r.permits}, r.shared
		if r.resumes != nil {
			h.Permits, isShared = uint32(r.resumes[i].Permits), r.resumes[i].Mode == api.Shared
		}
		switch {
		case h.Permits > 0:
			h.Mode = "permits"
		case isShared:
			h.Mode = "shared"
		}
		if h.Token != 0 { // with --need, only some are held
			all = append(all, h)
		}
	}
	return all
}

// chainSizeMax is an upper bound on the length of session.WithinVariable's value.
const chainSizeMax = api.WithinMax * len("18446744073709551615:18446744073709551615:0123456789abcdef ")

// Variables returns the names of the variables that run sets for its command.
func Variables() []string {
	return []string{"LOCKD_NAME", "LOCKD_TOKEN", "LOCKD_GRANTS", "LOCKD_SLOT", session.WithinVariable}
}

// environment returns this process's environment plus the variables that describe the locks. chain
// identifies them to nested runs.
func environment(held []heldName, chain string, slot time.Time) []string {
	own := []string{
		"LOCKD_NAME=" + held[0].Name, "LOCKD_TOKEN=" + held[0].Token.String(), "LOCKD_GRANTS=" + plainJSON(held),
		session.WithinVariable + "=" + chain,
	}
	if !slot.IsZero() {
		own = append(own, "LOCKD_SLOT="+slot.Format(time.RFC3339))
	}
	// Some programs use the first of two variables with the same name. In a nested run, that would
	// be the outer run's token.
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool {
		key, _, _ := strings.Cut(v, "=")
		return slices.ContainsFunc(own, func(set string) bool { return strings.HasPrefix(set, key+"=") })
	})
	return append(inherited, own...)
}

// plainJSON encodes v without escaping <, > and & for HTML.
func plainJSON(v any) string {
	var text strings.Builder
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		panic("lockd: " + err.Error()) // strings and numbers
	}
	return strings.TrimSuffix(text.String(), "\n")
}
