package backend

import (
	"fmt"
	"strings"

	"github.com/lockd-io/lockd/fsm"
)

// FormatChain is a chain as text, for the environment of a process. Whoever has it can make others believe that he works under these grants, and store the values of their
// locks (Client.Store), and do nothing else.
func FormatChain(chain []fsm.GrantRef) string {
	words := make([]string, len(chain))
	for i, ref := range chain {
		words[i] = fmt.Sprintf("%d:%d:%016x", ref.Session, ref.Grant, ref.Proof)
	}
	return strings.Join(words, " ")
}

// ParseChain reads what FormatChain has written, for Within or an AgentRequest. It leaves out everything else.
func ParseChain(text string) (chain []fsm.GrantRef) {
	for word := range strings.FieldsSeq(text) {
		var ref fsm.GrantRef
		if _, err := fmt.Sscanf(word, "%d:%d:%x", &ref.Session, &ref.Grant, &ref.Proof); err == nil {
			chain = append(chain, ref)
		}
	}
	return TrimChain(chain)
}

// TrimChain are the grants of a chain that the machine can know.
func TrimChain(chain []fsm.GrantRef) []fsm.GrantRef { return chain[max(0, len(chain)-fsm.WithinMax):] }

// Ref returns a reference to a grant of the session with the given ID and secret.
func Ref(id fsm.SessionID, secret fsm.Secret, g fsm.GrantID) fsm.GrantRef {
	return fsm.GrantRef{Session: id, Grant: g, Proof: HashSecret(secret).Proof()}
}
