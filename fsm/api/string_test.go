package api_test

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestNames: each status, op and limit has its own name, and unknown ones have a name that says so.
func TestNames(t *testing.T) {
	seen := map[string]bool{"": true}
	name := func(text string) {
		if seen[text] {
			t.Errorf("%q is the name of two values", text)
		}
		seen[text] = true
	}
	for s := api.StatusOK; s <= api.StatusEnd; s++ {
		name(s.String())
	}
	for o := api.OpOpen; o <= api.OpEnd; o++ {
		name(o.String())
	}
	for l := api.LimitName; l <= api.LimitEnd; l++ {
		name(l.String())
	}
	name(api.Status(0).String())
	name(api.Op(0).String())
	if api.LimitID(0).String() != "unnamed limit" {
		t.Errorf("limit 0 is %q", api.LimitID(0))
	}
}
