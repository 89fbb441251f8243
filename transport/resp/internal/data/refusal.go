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

// tooLarge returns the refusal of something above bytesMax. Job queues and message buses work until
// they meet it, so it says what lockd is for.
func tooLarge(what, counting string) Error {
	return Error(fmt.Sprintf("LOCKD %s is limited to %d KiB%s. lockd is a lock service, not a task queue or a "+
		"message bus: see %s", what, bytesMax>>10, counting, docs.At+"docs/reference/redis-protocol.md#limits"))
}

// valueTooLarge is tooLarge for a value of one kind.
func valueTooLarge(kind string) Error {
	switch kind {
	case "string":
		return tooLarge("a string", "")
	case "zset":
		kind = "sorted set"
	}
	return tooLarge("a "+kind, " for all its elements together")
}

// CheckSizes refuses a value that exceeds the limit once it is encoded. A command checks only a
// lower bound, because a script would otherwise encode a list again for each item.
func CheckSizes(changes []Change) error {
	for i := range changes {
		if len(changes[i].Value) > bytesMax {
			return valueTooLarge(KindOf(changes[i].Value))
		}
	}
	return nil
}
