package cli

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/user"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/internal/usertext"
	"github.com/lockd-io/lockd/lockapi/admin"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/lockapi/plumbing/session"
)

// A Requester has the flags that say who runs a command. The name and the reason only describe the
// holder. The hold key is a credential: see docs/guide/holders.md.
type Requester struct {
	who, why string
	// Key is the value of --hold-key.
	Key string
	// Mine is the value of --mine, which selects the key that "lockd hold" has saved. Saved keys
	// are never used to acquire without it, or everything that runs under one account would be
	// one holder.
	Mine bool
}

// AddFlags adds --who and --hold-key.
func (r *Requester) AddFlags(command *cobra.Command) {
	flags := command.Flags()
	flags.StringVar(&r.who, "who", "",
		"the holder's `name`, shown to other clients (default: the CI system's user, or you)")
	flags.StringVar(&r.Key, "hold-key", "", "the `key` that proves a manual hold to be yours, instead of a saved one")
}

// AddAcquireFlags adds --why and --mine, with the given help.
func (r *Requester) AddAcquireFlags(command *cobra.Command, mine string) {
	flags := command.Flags()
	flags.StringVar(&r.why, "why", "", "the `reason`, shown to other clients (default: the CI pipeline's URL)")
	AllowEmpty(flags, "why") // no reason
	flags.BoolVar(&r.Mine, "mine", false, mine)
	flags.Lookup("mine").Annotations = map[string][]string{TypedOnly: {}}
}

// Check validates the flags.
func (r *Requester) Check() error {
	switch {
	case !utf8.ValidString(r.why + r.who):
		return Usagef("--why and --who must be UTF-8")
	case max(len(r.who), len(r.why)) > session.NoteSizeMax:
		return Usagef("--why and --who must be at most %d bytes each", session.NoteSizeMax)
	case !api.ValidText(r.Key, api.HoldKeySizeMax):
		return Usagef("--hold-key must be at most %d bytes of UTF-8", api.HoldKeySizeMax)
	}
	return nil
}

// Who returns the name from --who, the CI system or the operating system.
func (r *Requester) Who() string { return cmp.Or(r.who, currentPipeline(os.Getenv).actor, userName()) }

// Why returns the reason from --why or the CI system, or "".
func (r *Requester) Why() string { return cmp.Or(r.why, currentPipeline(os.Getenv).url) }

// GivenWhy returns the reason from --why, or "".
func (r *Requester) GivenWhy() string { return r.why }

// Person returns the holder of a manual hold with this key.
func (r *Requester) Person(key string) admin.Person {
	host, err := os.Hostname()
	if err != nil {
		host = "unknown"
	}
	return admin.Person{Who: cmp.Or(r.who, currentPipeline(os.Getenv).actor), User: userName() + "@" + host, Key: key}
}

func userName() string {
	name := os.Getenv("SUDO_USER")
	if own, err := user.Current(); name == "" && err == nil {
		name = own.Username
	}
	return cmp.Or(name, "uid "+strconv.Itoa(os.Getuid())) // many images have no user database
}

func (r *Requester) keyring() keyring {
	p := currentPipeline(os.Getenv)
	return keyring{scope: p.url + "\x00" + p.job + "\x00" + r.who, pipelineScope: p.url + "\x00" + r.who}
}

// usesJobKeys reports whether the requester has only the keys that its CI job has saved.
func (r *Requester) usesJobKeys() bool {
	return r.Key == "" && currentPipeline(os.Getenv) != pipeline{}
}

// MissingKey explains that a manual hold is not the requester's. Outside CI, it ends with advice.
func (r *Requester) MissingKey(advice string) string {
	if r.usesJobKeys() {
		advice = ": a saved key belongs to one attempt of one CI job, or in Jenkins to one stage. " +
			"To share a hold, pass the same --hold-key or LOCKD_HOLD_KEY to hold, run and free"
	}
	return "you do not have its key" + advice
}

// SaveKey saves the key of a lock's hold for later commands with the same account, CI job and
// --who.
func (r *Requester) SaveKey(name, key string) error { return r.keyring().save(name, key) }

// FreeCommand returns the command that frees the requester's hold with its saved key.
func (r *Requester) FreeCommand(name string) string {
	if r.who == "" {
		return usertext.Command("lockd free", name)
	}
	return usertext.Command("lockd free --who "+usertext.Word(r.who), name)
}

// RemoveKey removes the saved key of a lock's hold, if there is one.
func (r *Requester) RemoveKey(name, key string) { r.keyring().remove(name, key) }

// KeyOf returns the key of a lock's manual hold if the requester has it, and otherwise "". With
// --hold-key, saved keys do not count.
func (r *Requester) KeyOf(lock *api.LockView) string {
	for i := range lock.Holders {
		n, _ := admin.NoteOf(&lock.Holders[i])
		if n.KeyHash == "" {
			continue
		}
		if key := cmp.Or(r.Key, r.keyring().find(lock.Name, n.KeyHash)); api.HashHoldKey(key) == n.KeyHash {
			return key
		}
	}
	return ""
}

// FindKey returns the key of the first name that the requester holds manually, or "". need is how
// many of the names it requires, or 0 for all.
//
// In a CI job that has no key, it fails with ExitNotAcquired if manual holds leave too few names.
// They might be an earlier job's, and the pipeline would then wait for itself.
func (r *Requester) FindKey(ctx context.Context, b backend.Backend, need int, names ...string) (string, error) {
	var held []string
	for _, name := range names {
		view, err := session.Inspect(ctx, b, backend.Query{Name: name})
		if err != nil {
			return "", err
		}
		for _, lock := range view.Locks {
			if key := r.KeyOf(&lock); key != "" {
				return key, nil
			}
			if h := lock.Availability().Holder; h != nil && hasHoldKey(h) {
				held = append(held, fmt.Sprintf("%q is held by %s", name, Holding(h, time.Now())))
			}
		}
	}
	if r.usesJobKeys() && len(held) > 0 && len(names)-len(held) < cmp.Or(need, len(names)) {
		return "", Error(ExitNotAcquired, fmt.Errorf("--mine: %s; %s", held[0], r.MissingKey("")))
	}
	return "", nil
}

func hasHoldKey(h *api.HolderView) bool {
	n, _ := admin.NoteOf(h)
	return n.KeyHash != ""
}
