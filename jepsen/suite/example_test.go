//go:build linux

package suite_test

import (
	"fmt"
	"log"

	"github.com/lockd-io/lockd/jepsen/suite"
)

func ExampleSelect() {
	workloads, err := suite.Select("rwlock", "slew")
	if err != nil {
		log.Fatal(err)
	}
	for _, w := range workloads {
		fmt.Println(w.Name)
	}
	// Output:
	// rwlock
	// slew/daemon
	// slew/oscillator
}
