package web

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/agent"
)

// A client names its grant by a handle, the field grant: what acquire has returned. With a session, that is the number of the grant, since the
// session's secret proves the right to it. Without one, a proof follows the number: 20 digits, which no list and no event shows.

const proofDigits = 20 // of the highest uint64

// handleOf is the handle of a grant.
func handleOf(to agent.Beneficiary, g fsm.GrantID) string {
	if to.Session != fsm.ReservedSession {
		return g.String()
	}
	return fmt.Sprintf("%s%0*d", g, proofDigits, to.Proof)
}

// parseHandle reads the handle of a grant, and adds the proof to its beneficiary. field is for the error.
func parseHandle(text, field string, to *agent.Beneficiary) (fsm.GrantID, error) {
	number := text
	if to.Session == fsm.ReservedSession {
		at := len(text) - proofDigits
		if _, known := parseID(text); at < 1 && known {
			return 0, invalid(field + " must be all digits that acquire returned: the number of the grant, which lists and events show, is not enough without a session")
		}
		var err error
		if at > 0 {
			number = text[:at]
			to.Proof, err = strconv.ParseUint(text[at:], 10, 64)
		}
		if err != nil || to.Proof == 0 {
			number = ""
		}
	}
	id, valid := parseID(number)
	if !valid {
		return 0, invalid(field + " must be what acquire returned as grant: a decimal number, as a string")
	}
	return fsm.GrantID(id), nil
}

// newProof returns the proof for a new grant without a session. With an Idempotency-Key it follows from that, so that a client which repeats its
// request gets the same handle from any node.
func newProof(r *http.Request, name string) (uint64, error) {
	n, err := nonceOfKey(r, "proof", name)
	if err == nil && n == (fsm.Nonce{}) {
		n = backend.NewNonce()
	}
	return max(n.Lo, 1), err
}
