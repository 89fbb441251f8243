// Package rules tests the source tree itself: its import graph, its documentation, and the
// dependencies of a program that embeds a node. Start with architecture_test.go, which maps the
// layers.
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
