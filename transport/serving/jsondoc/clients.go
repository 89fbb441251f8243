package jsondoc

import (
	"github.com/lockd-io/lockd/fsm/api"
)

// Clients is the response to GET /v1/sessions.
type Clients struct {
	Sessions []ClientSession `json:"sessions"`
	// More is the after parameter for the next page, or "" on the last page.
	More       string           `json:"more,omitempty"`
	Identities []ClientIdentity `json:"identities"`
	// HoldNames lists the first locks that the requested identity holds without a session.
	HoldNames []string `json:"hold_names,omitempty"`
}

// A ClientSession describes one session.
type ClientSession struct {
	Session       api.SessionID `json:"session,string"`
	Label         string        `json:"label"`
	Identity      string        `json:"identity"` // "" for a node, an operator, or an embedding program
	AgeMillis     int64         `json:"age_ms"`
	ExpiresMillis int64         `json:"expires_in_ms"` // unless renewed
	Holds         uint32        `json:"holds"`
	Waits         uint32        `json:"waits"`
	HoldNames     []string      `json:"hold_names,omitempty"` // truncated
	WaitNames     []string      `json:"wait_names,omitempty"`
}

// A ClientIdentity lists an identity's resource usage.
type ClientIdentity struct {
	Identity string        `json:"identity"`
	Quotas   []ClientQuota `json:"quotas"`
}

// A ClientQuota is an identity's usage of a resource, and its current allowance.
type ClientQuota struct {
	Resource string `json:"resource"`
	Used     int    `json:"used"`
	Allowed  int    `json:"allowed"`
}

// Ended is the response to a request that ends a session or an identity.
type Ended struct {
	Ended int `json:"ended"`
}
