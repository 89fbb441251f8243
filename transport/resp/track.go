package resp

import (
	"slices"
	"strings"

	"github.com/lockd-io/lockd/fsm/api"
)

// track implements CLIENT TRACKING on|off. OPTIN tracks nothing, because it applies only to reads
// after CLIENT CACHING, which is not supported.
func (x *call) track(args []string) {
	on := strings.EqualFold(args[0], "on")
	if !on && !strings.EqualFold(args[0], "off") {
		x.fail("ERR syntax error")
		return
	}
	has := func(option string) bool {
		return slices.ContainsFunc(args[1:], func(arg string) bool { return isOneOf(arg, option) })
	}
	if on && has("optin") && has("optout") {
		x.fail("ERR You can't use both OPTIN and OPTOUT")
		return
	}
	noloop := false
	for _, option := range args[1:] {
		switch strings.ToLower(option) {
		case "optin":
			on = false
		case "optout":
		case "noloop":
			noloop = true
		default:
			x.fail("LOCKD CLIENT TRACKING supports only OPTIN, OPTOUT and NOLOOP")
			return
		}
	}
	if on && x.version == 2 {
		x.fail("LOCKD CLIENT TRACKING needs RESP3: send HELLO 3 first")
		return
	}
	c := x.conn
	c.tracking = on
	if on {
		c.server.hub.tracking.enable(c, noloop)
	} else {
		c.server.hub.tracking.disable(c)
	}
	x.status("OK")
}

// validUntil records that the reply reflects a key only up to a log index, whatever else the call
// reads or writes. Later changes then cause an invalidation.
func (x *call) validUntil(index api.Index) {
	if x.validAt == 0 || index < x.validAt {
		x.validAt = index
	}
}
