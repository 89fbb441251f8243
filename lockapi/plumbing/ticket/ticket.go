// Package ticket writes and reads the text with which a worker resumes a detached grant. All
// clients share the format: see "Detach and resume" in test/conformance/PROTOCOL.md.
//
// A ticket is a secret, so no error quotes it.
package ticket

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

const (
	// KeySize is the number of random bytes in a key.
	KeySize = 16

	// A ticket of stage 0 has the prefix that workers of 0.2.0 know. They refuse the other.
	mutexPrefix = "lockd1."
	stagePrefix = "lockd2."
)

// A Ticket names the locks of a detached grant, and proves the right to resume them.
type Ticket struct {
	Specs []api.LockSpec
	Key   string // in hexadecimal
	Stage api.Stage
}

// New returns the first ticket of a grant with these specs, with a random key.
func New(specs []api.LockSpec) *Ticket {
	var key [KeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	return First(specs, hex.EncodeToString(key[:]))
}

// First is New with a given key.
func First(specs []api.LockSpec, key string) *Ticket {
	t := &Ticket{Specs: specs, Key: key}
	if len(specs) > 1 || specs[0].Mode != api.Exclusive {
		t.Stage = 1
	}
	return t
}

// Next returns the ticket of the next stage.
func (t *Ticket) Next() *Ticket { return &Ticket{Specs: t.Specs, Key: t.Key, Stage: t.Stage + 1} }

// Command returns an OpDetach or an OpFinish that presents the ticket.
func (t *Ticket) Command(op api.Op) api.Command {
	c := api.Command{Op: op, HoldKey: t.Key, Stage: t.Stage}
	for i := range t.Specs {
		c.Specs = append(c.Specs, api.LockSpec{Name: t.Specs[i].Name})
	}
	return c
}

// Text returns the ticket as a program passes it on. It is not String, which a log would call.
//
// The key comes last because its length is fixed. A ticket that is cut short would otherwise name
// another lock, and its worker would drop the job as one whose ticket has ended.
func (t *Ticket) Text() string {
	if t.Stage == 0 {
		return mutexPrefix + encodeName(t.Specs[0].Name) + "." + t.Key
	}
	parts := []string{strconv.FormatUint(uint64(t.Stage), 10)}
	for _, spec := range t.Specs {
		parts = append(parts, encodeMode(spec), encodeName(spec.Name))
	}
	return stagePrefix + strings.Join(append(parts, t.Key), ".")
}

func encodeName(name string) string { return base64.RawURLEncoding.EncodeToString([]byte(name)) }

func encodeMode(spec api.LockSpec) string {
	switch spec.Mode {
	case api.Counted:
		return fmt.Sprintf("%dof%d", spec.Permits, spec.Limit)
	case api.Shared:
		return "s"
	default:
		return "x"
	}
}

// OccursIn reports whether text seems to contain a ticket.
func OccursIn(text string) bool {
	return strings.Contains(text, mutexPrefix) || strings.Contains(text, stagePrefix)
}

// Parse is the inverse of Text. It ignores the white space and byte order mark that files and
// shells add. The error is ErrInvalid.
func Parse(text string) (*Ticket, error) {
	text = strings.TrimFunc(text, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
	t := &Ticket{Key: text[strings.LastIndexByte(text, '.')+1:]}
	var why string
	switch {
	case text == "":
		why = "it is empty"
	case !strings.HasPrefix(text, mutexPrefix) && !strings.HasPrefix(text, stagePrefix):
		why = "it does not begin like a ticket of this version"
	case len(t.Key) != hex.EncodedLen(KeySize) || strings.Trim(t.Key, "0123456789abcdef") != "":
		why = "it is cut short, or its key is damaged"
	case !t.decodeLocks(text) || t.Text() != text:
		why = "its locks are damaged"
	default:
		return t, nil
	}
	return nil, fmt.Errorf("%w: malformed ticket: %s; pass on what the detach returned, unchanged",
		backend.ErrInvalid, why)
}

// decodeLocks sets the stage and the specs, and reports whether they are valid. It ignores how they
// are spelled, which Parse checks by writing the ticket again.
func (t *Ticket) decodeLocks(text string) bool {
	parts := strings.SplitN(text, ".", 2*api.SpecsMax+3)
	locks := []string{"x", parts[1]}
	if strings.HasPrefix(text, stagePrefix) {
		stage, _ := strconv.ParseUint(parts[1], 10, 32)
		if stage > math.MaxInt32 || len(parts) < 5 {
			return false
		}
		t.Stage, locks = api.Stage(stage), parts[2:len(parts)-1]
	}
	for ; len(locks) >= 2; locks = locks[2:] {
		name, _ := base64.RawURLEncoding.DecodeString(locks[1])
		spec := decodeSpec(locks[0], string(name))
		isRepeated := slices.ContainsFunc(t.Specs, func(other api.LockSpec) bool { return other.Name == spec.Name })
		if isRepeated || spec.Validate().Status != 0 {
			return false
		}
		t.Specs = append(t.Specs, spec)
	}
	return true
}

func decodeSpec(mode, name string) api.LockSpec {
	switch mode {
	case "x":
		return backend.Exclusive(name)
	case "s":
		return backend.Shared(name)
	}
	spec := api.LockSpec{Name: name, Kind: api.KindSemaphore, Mode: api.Counted}
	_, _ = fmt.Sscanf(mode, "%dof%d", &spec.Permits, &spec.Limit) // a spec without them is invalid
	return spec
}
