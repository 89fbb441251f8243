package backend

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// FormatChain encodes a chain of nested grants, for a child process's environment. The string lets
// its bearer claim to work under these grants and store their locks' values, and nothing else.
func FormatChain(chain []fsm.GrantRef) string {
	words := make([]string, len(chain))
	for i, ref := range chain {
		words[i] = fmt.Sprintf("%d:%d:%016x", ref.Session, ref.Grant, ref.Proof)
	}
	return strings.Join(words, " ")
}

// ParseChain decodes the output of FormatChain, skipping anything malformed.
func ParseChain(text string) (chain []fsm.GrantRef) {
	for word := range strings.FieldsSeq(text) {
		var ref fsm.GrantRef
		if _, err := fmt.Sscanf(word, "%d:%d:%x", &ref.Session, &ref.Grant, &ref.Proof); err == nil {
			chain = append(chain, ref)
		}
	}
	return TrimChain(chain)
}

// TrimChain returns the innermost grants of a chain, as many as a command can carry.
func TrimChain(chain []fsm.GrantRef) []fsm.GrantRef { return chain[max(0, len(chain)-fsm.WithinMax):] }

// Ref returns a reference to a grant of the session with the given ID and secret. It proves all of
// the session's grants: see Export.
func Ref(id fsm.SessionID, secret fsm.Secret, g fsm.GrantID) fsm.GrantRef {
	return fsm.GrantRef{Session: id, Grant: g, Proof: HashSecret(secret).Proof()}
}

// A Leveled backend's state can be at an earlier feature level than this build's.
type Leveled interface {
	// Level returns the highest level that the state is known to have reached. It does not block.
	Level() fsm.Level
}

// LevelOf returns a backend's feature level, which is the latest unless it is Leveled.
func LevelOf(b Backend) fsm.Level {
	if l, ok := b.(Leveled); ok {
		return l.Level()
	}
	return fsm.LevelLatest
}

// Export returns the result of Ref as it is given to another process: it then proves only its own
// grant. The first feature level accepts no such proof, so there it stays as it is.
func Export(ref fsm.GrantRef, level fsm.Level) fsm.GrantRef {
	if level < fsm.LevelSecond {
		return ref
	}
	return ref.Narrow()
}
