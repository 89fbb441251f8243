package certs_test

import (
	"fmt"
	"log"

	"github.com/lockd-io/lockd/lockapi/certs"
)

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
