package backend

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// FormatChain encodes a chain of nested grants, for a child process's environment. The string lets
// its bearer claim to work under these grants and store their locks' values, and nothing else.
func FormatChain(chain []api.GrantRef) string {
	words := make([]string, len(chain))
	for i, ref := range chain {
		words[i] = fmt.Sprintf("%d:%d:%016x", ref.Session, ref.Grant, ref.Proof)
	}
	return strings.Join(words, " ")
}

// ParseChain decodes the output of FormatChain, skipping anything malformed.
func ParseChain(text string) (chain []api.GrantRef) {
	for word := range strings.FieldsSeq(text) {
		var ref api.GrantRef
		if _, err := fmt.Sscanf(word, "%d:%d:%x", &ref.Session, &ref.Grant, &ref.Proof); err == nil {
			chain = append(chain, ref)
		}
	}
	return TrimChain(chain)
}

// TrimChain returns the innermost grants of a chain, as many as a command can carry.
func TrimChain(chain []api.GrantRef) []api.GrantRef { return chain[max(0, len(chain)-api.WithinMax):] }

// Ref returns a reference to a grant of the session with the given ID and secret. It proves all of
// the session's grants: see GrantRef.Narrow.
func Ref(id api.SessionID, secret api.Secret, g api.GrantID) api.GrantRef {
	return api.GrantRef{Session: id, Grant: g, Proof: HashSecret(secret).Proof()}
}
