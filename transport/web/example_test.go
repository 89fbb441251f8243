package web_test

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
)

// Browsers can open the dashboard through a proxy, but not under any other name.
func Example() {
	dir, err := os.MkdirTemp("", "lockd-")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)
	s, err := server.Open(server.Config{
		Node: cluster.Config{
			ID: "a", DataDir: dir, Listen: "127.0.0.1:0", BootstrapExpect: 1,
			BootstrapWait: time.Millisecond, // omit this outside a test
		},
		ExternalURLs: []string{"https://locks.example.com"},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer s.Abort()

	for _, name := range []string{"locks.example.com", "other.example.com"} {
		request, err := http.NewRequest(http.MethodGet, "http://"+s.Addr().String()+"/ui", nil)
		if err != nil {
			log.Fatal(err)
		}
		request.Host = name
		request.Header.Set("User-Agent", "Mozilla/5.0")
		response, err := http.DefaultClient.Do(request)
		if err != nil {
			log.Fatal(err)
		}
		_ = response.Body.Close()
		fmt.Println(name, response.StatusCode)
	}
	// Output:
	// locks.example.com 200
	// other.example.com 421
}
