// Command systems checks that every package compiles for the given operating systems, such as
// windows. It only type-checks, because compiling all dependencies takes minutes per system.
package main

import (
	"log"
	"os"

	"golang.org/x/tools/go/packages"
)

func main() {
	problems := 0
	for _, system := range os.Args[1:] {
		all, err := packages.Load(&packages.Config{
			Mode: packages.LoadAllSyntax,
			Dir:  "../..",
			Env:  append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0"),
		}, "./...")
		if err != nil {
			log.Fatal(err)
		}
		problems += packages.PrintErrors(all)
	}
	if problems > 0 {
		os.Exit(1)
	}
}
