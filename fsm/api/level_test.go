package api_test

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

// TestLevelOfOps: only the session and lock ops, and OpLevel, are valid at LevelBasic.
func TestLevelOfOps(t *testing.T) {
	for op := api.OpOpen; op < api.OpEnd; op++ {
		c := api.Command{Op: op}
		basic := c.Validate(api.LevelBasic).Status != api.StatusLevel
		if want := op <= api.OpResume; basic != want && op != api.OpLevel {
			t.Errorf("%v at LevelBasic: %v", op, basic)
		}
	}
	c := api.Command{Op: api.OpLevel, Level: api.LevelLatest}
	if r := c.Validate(api.LevelFirst); r.Status != 0 {
		t.Errorf("raise: %v", r.Status)
	}
	c.Level++
	if r := c.Validate(api.LevelLatest); r.Status != api.StatusLevel {
		t.Errorf("raise to a level that this build does not know: %v", r.Status)
	}
}

// A backend on an external store relies on LevelBasic to reject these options: its state would
// otherwise grant what other processes cannot see.
func TestBasicLevelRejectsOptions(t *testing.T) {
	for name, set := range map[string]func(*api.Command){
		"MinHold":    func(c *api.Command) { c.MinHold = api.Second },
		"Detect":     func(c *api.Command) { c.Detect = true },
		"Within":     func(c *api.Command) { c.Within = []api.GrantRef{{Session: 1, Grant: 1}} },
		"MaxWaiters": func(c *api.Command) { c.MaxWaiters = 1 },
		"Need":       func(c *api.Command) { c.Need = 1 },
		"Converts":   func(c *api.Command) { c.Converts = 1 },
	} {
		c := api.Command{Op: api.OpAcquire, Session: 1, Incarnation: 1, Seq: 1}
		c.Specs = []api.LockSpec{{Name: "a", Kind: api.KindLock, Mode: api.Exclusive}}
		set(&c)
		if basic, first := c.Validate(api.LevelBasic),
			c.Validate(api.LevelFirst); basic != (api.Result{Status: api.StatusLevel}) ||
			first.Status != 0 {
			t.Errorf("%s: %+v at LevelBasic, %+v at LevelFirst", name, basic, first)
		}
	}
}
