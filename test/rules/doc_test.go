// Package rules tests the source tree itself: the purity of the state machine, the documentation,
// and what each program links. The rules of style and of imports are in .golangci.yaml.
package rules

import (
	"log"
	"os"
	"testing"
)

func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil { // all paths are relative to the root
		log.Fatal(err)
	}
	m.Run()
}
