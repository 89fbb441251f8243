package data

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/internal/docs"
)

// IsRefusal reports whether only lockd fails in this way, for input that Redis might accept. No
// script can catch a refusal, and it undoes its whole script or transaction. Its text is logged, so
// it must put quotes around anything that it repeats from the request.
func (e Error) IsRefusal() bool { return strings.HasPrefix(string(e), "LOCKD ") }

// UnknownCommand returns the refusal of a command that lockd lacks. Clients that probe for a
// command search for the words "unknown command".
func UnknownCommand(name string) Error {
	return Error(fmt.Sprintf("LOCKD unknown command '%.64s': lockd supports only lock commands; see %s",
		name, docs.At+"docs/reference/redis-protocol.md"))
}
