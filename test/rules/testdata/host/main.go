// Command host is a program that embeds a node and serves http.DefaultServeMux. It takes a lock
// over gRPC, fails if gRPC's trace pages show any sign of that, and prints the routes of that mux.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/lockd-io/lockd/cluster"
	"github.com/lockd-io/lockd/cluster/server"
	"github.com/lockd-io/lockd/lockapi"
	_ "github.com/lockd-io/lockd/lockapi/remote"
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
	printRoutes()
}

func run(ctx context.Context, dataDir string) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	site := httptest.NewServer(http.DefaultServeMux) // on loopback, whose clients can see everything
	defer site.Close()
	empty, err := tracePages(site.URL)
	if err != nil {
		return err
	}
	// Each page lists every family of traces that has ever had one, so no subpage can have more.
	checkEmpty := func(context.Context, lockapi.Token) error {
		pages, err := tracePages(site.URL)
		if err == nil && pages != empty {
			return fmt.Errorf("the trace pages have changed since the program started:\n%s", pages)
		}
		return err
	}
	node, err := server.Open(server.Config{Node: cluster.Config{
		ID: "a", DataDir: dataDir, Listen: "127.0.0.1:0", BootstrapExpect: 1, BootstrapWait: time.Millisecond,
	}})
	if err != nil {
		return err
	}
	defer node.Close(ctx)
	client, err := lockapi.Open(ctx, "lockd://"+node.Addr().String(), lockapi.Options{})
	if err != nil {
		return err
	}
	if err := client.Mutex("invoice/17").Do(ctx, checkEmpty); err != nil {
		return err
	}
	if err := client.Close(ctx); err != nil {
		return err
	}
	return checkEmpty(ctx, 0)
}

// tracePages returns both of the pages that gRPC's dependency golang.org/x/net/trace registers.
func tracePages(site string) (pages string, err error) {
	for _, path := range []string{"/debug/events", "/debug/requests"} {
		response, err := http.Get(site + path)
		if err != nil {
			return "", err
		}
		page, err := io.ReadAll(response.Body)
		response.Body.Close()
		if err != nil {
			return "", err
		}
		if response.StatusCode != http.StatusOK {
			return "", fmt.Errorf("GET %s: %s", path, response.Status)
		}
		pages += string(page)
	}
	return pages, nil
}
