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

// Ref returns a reference to a grant of the session with the given ID and secret.
func Ref(id fsm.SessionID, secret fsm.Secret, g fsm.GrantID) fsm.GrantRef {
	return fsm.GrantRef{Session: id, Grant: g, Proof: HashSecret(secret).Proof()}
}
