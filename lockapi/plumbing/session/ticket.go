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

// A ticket is TicketPrefix, the key of a detached hold in hex, a dot, and the lock's name in
// base64url without padding. All clients share the format. It is a secret, so no error quotes it.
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
	return TicketPrefix + key + "." + base64.RawURLEncoding.EncodeToString([]byte(name))
}

// ParseTicket returns a ticket's hold key and lock name, or ErrInvalid. It ignores the white space
// and byte order mark that files and shells add.
func ParseTicket(ticket string) (key, name string, err error) {
	ticket = strings.TrimFunc(ticket, func(r rune) bool { return unicode.IsSpace(r) || r == '\uFEFF' })
	rest, hasPrefix := strings.CutPrefix(ticket, TicketPrefix)
	key, encoded, _ := strings.Cut(rest, ".")
	decoded, _ := base64.RawURLEncoding.DecodeString(encoded) // comparing the ticket finds any error
	var why string
	switch name = string(decoded); {
	case ticket == "":
		why = "it is empty"
	case !hasPrefix:
		why = "it does not begin like a ticket of this version"
	case len(key) != hex.EncodedLen(ticketKeySize) || strings.Trim(key, "0123456789abcdef") != "":
		why = "its key is damaged"
	case !api.ValidName(name) || formatTicket(key, name) != ticket:
		why = "its lock name is damaged"
	default:
		return key, name, nil
	}
	return "", "", fmt.Errorf("%w: malformed ticket: %s; pass on what the detach returned, unchanged",
		backend.ErrInvalid, why)
}
