package api_test

import (
	"testing"

	"github.com/lockd-io/lockd/fsm/api"
)

func TestLevelMustBeKnown(t *testing.T) {
	c := api.Command{Op: api.OpLevel, Level: api.LevelLatest}
	if r := c.Validate(api.LevelFirst); r.Status != 0 {
		t.Errorf("raise: %v", r.Status)
	}
	c.Level++
	if r := c.Validate(api.LevelLatest); r.Status != api.StatusLevel {
		t.Errorf("raise to a level that this build does not know: %v", r.Status)
	}
}
