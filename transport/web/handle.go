package web

import (
	"fmt"
	"net/http"
	"strconv"

	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/lockapi/backend"
	"github.com/lockd-io/lockd/transport/serving/agent"
)

// A client refers to its grant by a handle, which acquire returns in the field grant. With a
// session, the handle is the grant ID, because the session secret proves ownership. Without one,
// the ID is followed by a 20-digit proof that no listing or event reveals.

const proofDigits = 20 // enough for any uint64

func formatHandle(to agent.Beneficiary, g api.GrantID) string {
	if to.Session != api.ReservedSession {
		return g.String()
	}
	return fmt.Sprintf("%s%0*d", g, proofDigits, to.Proof)
}

// parseHandle parses a handle and stores its proof in to. field names the handle in errors.
func parseHandle(text, field string, to *agent.Beneficiary) (api.GrantID, error) {
	number := text
	if to.Session == api.ReservedSession {
		at := len(text) - proofDigits
		if _, known := parseID(text); at < 1 && known {
			return 0, invalid(field + " must be the full handle that acquire returned: without a session, the grant ID from " +
				"lists and events is not enough")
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
	return api.GrantID(id), nil
}

// newProof returns the proof for a new grant without a session. It is derived from the
// Idempotency-Key, if there is one, so that a retry gets the same handle from any node.
func newProof(r *http.Request, name string) (uint64, error) {
	n, err := idempotencyNonce(r, "proof", name)
	if err == nil && n == (api.Nonce{}) {
		n = backend.NewNonce()
	}
	return max(n.Lo, 1), err
}
