package story

import (
	"strings"
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// parseManualOption parses the options of a manual hold, of which by=HOLDER/REQUEST comes first.
func parseManualOption(t testing.TB, c *api.Command, key, value string) {
	switch key {
	case "by":
		holder, request, _ := strings.Cut(value, "/")
		c.Behalf, c.Manual = api.BehalfNobody, new(api.ManualHold)
		c.Nonce = api.Nonce{Hi: nonce(holder).Lo, Lo: Number(t, request, "")}.Remembered()
	case "note":
		c.Manual.Value = parseText(t, value)
	case "life":
		c.Manual.TTL = parseDuration(t, value)
	case "polls":
		c.Manual.Polls = true
	case "replaces":
		c.Manual.Replaces = api.Token(1<<48 + Number(t, value, "t"))
	default:
		parseJobOption(t, c, key, value)
	}
}
