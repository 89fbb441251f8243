package fleet

import (
	"regexp"
	"testing"

	"github.com/lockd-io/lockd/test/kit"
	"github.com/lockd-io/lockd/test/kit/bubble"
)

// Warnings and errors alert an operator, so a fleet in which nothing fails must log none: not when
// it starts, nor when replicas join and leave it as voters, standbys and spares.
func TestHealthyFleetLogsNoWarning(t *testing.T) {
	kit.Large(t)
	bubble.Test(t, testHealthyFleetLogsNoWarning)
}

func testHealthyFleetLogsNoWarning(t *testing.T) {
	f := newTestFleet(t, nil)
	all := f.start(3)
	f.awaitShape(all, 3, 0)
	f.token(all[0])
	for range 3 {
		r := f.launch(f.list())
		f.token(r) // immediately, as a program does, and so perhaps before it knows of a member
		all = append(all, r)
	}
	voters := f.awaitShape(all, 3, 2)
	wantNone(t, f.log.Take(), `level=(WARN|ERROR)`)

	// A call that crosses an exit can fail, so only what every exit would cause is ruled out here.
	f.leave(without(all, voters...)...)
	f.leave(voters[0])
	f.awaitShape(voters[1:], 1, 1)
	wantNone(t, f.log.String(), `failed to (heartbeat|appendEntries)|commands still pending`)
}

func wantNone(t *testing.T, log, pattern string) {
	t.Helper()
	for _, line := range regexp.MustCompile(`.*(`+pattern+`).*`).FindAllString(log, -1) {
		t.Errorf("got %s; want no such line", line)
	}
}
