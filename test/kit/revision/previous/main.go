// Command previous prints the directory that has the previous release's source.
package main

import (
	"fmt"
	"os"

	"github.com/lockd-io/lockd/test/kit/revision"
)

func main() {
	dir, err := revision.PreviousRelease()
	if err != nil {
		fmt.Fprintln(os.Stderr, "previous:", err)
		os.Exit(1)
	}
	fmt.Println(dir)
}
