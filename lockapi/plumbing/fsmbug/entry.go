package fsmbug

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/fsm/api"
)

// An entry can have thousands of commands, and a command many long names. These bounds keep its
// description to a few kilobytes.
const (
	commandsMax = 8
	namesMax    = 4
	textSizeMax = 100 // in characters
)

// A State is what can still be read of an fsm.State after a panic.
type State interface {
	Running() (position int, ok bool)
	Expiring() (fsm.Expiry, bool)
	Label(api.SessionID) string
}

// describeEntry lists the commands of an entry at which s has panicked. The one that was running
// comes first, so that the bound never omits it.
func describeEntry(s State, e *fsm.Entry) string {
	parts := []string{"no command was running"}
	running, ok := s.Running()
	if ok {
		parts[0] = "running: " + describeCommand(s, &e.Commands[running])
	} else if expiry, ok := s.Expiring(); ok {
		parts[0] = "expiring: " + describeExpiry(s, expiry)
	}
	var others []*api.Command
	for i := range e.Commands {
		if !ok || i != running {
			others = append(others, &e.Commands[i])
		}
	}
	if len(others) > 0 {
		describe := func(c *api.Command) string { return describeCommand(s, c) }
		parts = append(parts, "also in the entry: "+list(others, commandsMax, describe))
	}
	return strings.Join(parts, "; ")
}

func describeExpiry(s State, e fsm.Expiry) string {
	var words []string
	if e.Name != "" {
		words = append(words, "["+quote(e.Name)+"]")
	}
	if e.Session != api.ReservedSession {
		words = append(words, fmt.Sprintf("session=%d", e.Session))
	}
	if label := s.Label(e.Session); label != "" {
		words = append(words, "client="+quote(label))
	}
	return strings.Join(words, " ")
}

// describeCommand shows only what lockd show and lockd sessions do. That excludes Owner, which is
// the credential of a Redis lock.
func describeCommand(s State, c *api.Command) string {
	text := c.Op.String()
	if names := namesOf(c); len(names) > 0 {
		text += " [" + list(names, namesMax, quote) + "]"
	}
	if c.Grant != 0 {
		text += fmt.Sprintf(" grant=%d", c.Grant)
	}
	if c.Session != 0 {
		text += fmt.Sprintf(" session=%d", c.Session)
	}
	if c.For != 0 {
		text += fmt.Sprintf(" for=%d", c.For)
	}
	if label := cmp.Or(c.Label, s.Label(c.For), s.Label(c.Session)); label != "" {
		text += " client=" + quote(label)
	}
	if identities := identitiesOf(c); len(identities) > 0 {
		text += " identity=" + list(identities, namesMax, quote)
	}
	return text
}

// namesOf returns the locks, jobs and keys that a command names.
func namesOf(c *api.Command) (names []string) {
	for _, spec := range c.Specs {
		names = append(names, spec.Name)
	}
	for _, w := range c.Writes {
		names = append(names, w.Name)
	}
	if c.Job != nil {
		names = append(names, c.Job.Name)
	}
	if c.Op == api.OpKeyspace {
		_ = Catch("decoding", func() error { // the bug might be in the decoder
			if r, ok := fsm.DecodeKeyspaceRequest(c.Body); ok {
				for _, op := range slices.Concat(r.Txn.Then, r.Txn.Else) {
					names = append(names, op.Key)
				}
			}
			return nil
		})
	}
	return distinct(names)
}

// identitiesOf returns a command's clients. A node batches the writes of several.
func identitiesOf(c *api.Command) []string {
	identities := []string{c.Identity}
	for _, w := range c.Writes {
		identities = append(identities, w.Identity)
	}
	return distinct(identities)
}

func distinct(all []string) []string {
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(s string) bool { return s == "" })
}

func quote(s string) string { return fmt.Sprintf("%.*q", textSizeMax, s) }

// list formats the first n elements, and counts the rest.
func list[E any](all []E, n int, format func(E) string) string {
	var shown []string
	for _, e := range all[:min(n, len(all))] {
		shown = append(shown, format(e))
	}
	if len(all) > n {
		shown = append(shown, fmt.Sprintf("and %d more", len(all)-n))
	}
	return strings.Join(shown, ", ")
}
