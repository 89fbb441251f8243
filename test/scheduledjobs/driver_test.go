//go:build linux

package scheduledjobs

import (
	"bufio"
	"encoding/json"
	"os"
	"sync"
	"testing"

	"github.com/lockd-io/lockd/test/kit/clientdriver"
)

// driverVariable makes the test binary a driver: of the Go client if it is "go", and otherwise of
// the command line that it contains.
const driverVariable = "TICKS_DRIVER"

func TestMain(m *testing.M) {
	switch kind := os.Getenv(driverVariable); kind {
	case "":
		m.Run()
	case "go":
		drive(new(goDriver))
	default:
		drive(&runDriver{command: kind})
	}
}

// A driver implements at least the feature "jobs" of docs/reference/client-protocol.md.
type driver interface {
	connect(clientdriver.Request) clientdriver.Response
	// serve handles the requests that name no grant. For an acquire, it returns once the work has
	// started, or, with a nil work, once the acquire has failed.
	serve(clientdriver.Request) (clientdriver.Response, work)
}

// A work is a job's run or a hold, which waits for its order.
type work interface {
	isValid() bool
	// finish ends the work, and returns once its tick has ended.
	finish(clientdriver.Request) clientdriver.Response
}

func drive(d driver) {
	var works sync.Map
	serve := func(r clientdriver.Request) clientdriver.Response {
		w, isRunning := works.Load(r.Grant)
		switch {
		case r.Op == "connect":
			return d.connect(r)
		case r.Op == "check" && isRunning:
			return clientdriver.Response{OK: w.(work).isValid()}
		case r.Op == "release" && isRunning:
			return w.(work).finish(r)
		}
		response, started := d.serve(r)
		if started != nil {
			works.Store(r.ID, started)
		}
		return response
	}
	var writing sync.Mutex
	for requests := json.NewDecoder(bufio.NewReader(os.Stdin)); ; {
		var r clientdriver.Request
		if requests.Decode(&r) != nil {
			return
		}
		go func() {
			response := serve(r)
			response.ID = r.ID
			writing.Lock()
			defer writing.Unlock()
			_ = json.NewEncoder(os.Stdout).Encode(response) // the test notices a missing response
		}()
	}
}
