package session

import (
	"crypto/rand"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
)

// A ticket is TicketPrefix, the lock's name in base64url without padding, a dot, and the key of a
// detached hold in hex. All clients share the format. It is a secret, so no error quotes it.
//
// The key comes last because its length is fixed. A ticket that is cut short would otherwise name
// another lock, and its worker would drop the job as one whose hold has ended.
const (
	// TicketPrefix begins every ticket.
	TicketPrefix = "lockd1."

	ticketKeySize = 16 // bytes
)

func newTicketKey() string {
	var key [ticketKeySize]byte
	_, _ = rand.Read(key[:]) // never fails
	return hex.EncodeToString(key[:])
}

func formatTicket(key, name string) string {
	return TicketPrefix + base64.RawURLEncoding.EncodeToString([]byte(name)) + "." + key
}

// ParseTicket returns a ticket's hold key and lock name, or ErrInvalid. It ignores the white space
// and byte order mark that files and shells add.
func ParseTicket(ticket string) (key, name string, err error) {
	ticket = strings.TrimFunc(ticket, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
	rest, hasPrefix := strings.CutPrefix(ticket, TicketPrefix)
	encoded, key, _ := strings.Cut(rest, ".")
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // comparing the ticket finds any error
	var why string
	switch name = string(decoded); {
	case ticket == "":
		why = "it is empty"
	case !hasPrefix:
		why = "it does not begin like a ticket of this version"
	case len(key) != hex.EncodedLen(ticketKeySize) || strings.Trim(key, "0123456789abcdef") != "":
		why = "it is cut short, or its key is damaged"
	case !api.ValidName(name) || formatTicket(key, name) != ticket:
		why = "its lock name is damaged"
	default:
		return key, name, nil
	}
	return "", "", fmt.Errorf("%w: malformed ticket: %s; pass on what the detach returned, unchanged",
		backend.ErrInvalid, why)
}
