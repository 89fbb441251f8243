package api_test

import (
	"fmt"

	"github.com/lockd-io/lockd/fsm/api"
)

// A client encodes a command. A backend decodes it, and validates it before it logs it.
func Example() {
	encoded := api.AppendCommand(nil, &api.Command{
		Op: api.OpAcquire, Session: 7, Seq: 1,
		Specs: []api.LockSpec{{Name: "deploy", Kind: api.KindLock, Mode: api.Exclusive}},
	})

	var c api.Command
	if err := api.DecodeClientCommand(string(encoded), &c); err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println(c.Op, c.Specs[0].Name)
	c.Specs[0].Name = ""
	fmt.Println("without a name:", c.Validate(api.LevelLatest).Status)
	// Output:
	// acquire deploy
	// without a name: invalid
}
