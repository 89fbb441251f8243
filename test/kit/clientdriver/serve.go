package clientdriver

import (
	"encoding/json"
	"os"
)

// Serve is the main loop of a driver in Go. It calls handle concurrently for each request on stdin,
// and prints its result with the request's ID. It returns at the end of stdin.
func Serve(handle func(Request) Response) {
	for requests := json.NewDecoder(os.Stdin); ; {
		var r Request
		if requests.Decode(&r) != nil {
			return
		}
		go func() {
			response := handle(r)
			response.ID = r.ID
			Print(response)
		}()
	}
}

// Print writes a response or a notification to stdout. It is safe for concurrent use, because a
// line is one write.
func Print(r Response) {
	_ = json.NewEncoder(os.Stdout).Encode(r) // the suite notices a missing line
}
