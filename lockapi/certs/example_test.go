package certs_test

import (
	"fmt"
	"log"
	"log/slog"
	"os"

	"github.com/lockd-io/lockd/lockapi/certs"
)

// Create a CA, issue a node's certificate, and load it as the node does.
func Example() {
	dir, err := os.MkdirTemp("", "certs")
	if err != nil {
		log.Fatal(err)
	}
	defer os.RemoveAll(dir)

	ca, err := certs.NewCA(certs.Days(3650))
	if err != nil {
		log.Fatal(err)
	}
	pair, err := ca.Node("n1", []string{"10.0.0.1"}, certs.Days(365))
	if err != nil {
		log.Fatal(err)
	}
	files, err := pair.Save(dir, ca)
	if err != nil {
		log.Fatal(err)
	}

	credentials, err := certs.OpenNode(slog.Default(), files, "n1", "10.0.0.1")
	if err != nil {
		log.Fatal(err)
	}
	defer credentials.Close()
	id, err := certs.NodeID(credentials.Certificate().Leaf)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("node:", id)
	// Output:
	// node: n1
}

// Issue a node's credentials from a key that all processes share.
func ExampleFleet() {
	fleet := certs.Fleet{Name: "billing", Key: []byte("from openssl rand -base64 32, in a secret store")}
	credentials, err := fleet.Node("n1")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(credentials.Certificate().Leaf.URIs[0], "of", fleet)
	// Output:
	// lockd:node:n1 of fleet "billing"
}
