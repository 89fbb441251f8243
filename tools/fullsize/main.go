// Command fullsize selects the tests that -short skips or scales down, so that `make test-full`
// does not repeat the rest of `make test`. Given the directories of packages, it prints arguments
// for go test: a -run flag, and the directories that have such tests.
//
//	go test $(go run ./tools/fullsize ./cluster ./lockapi/local)
package main

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

func main() {
	args, err := arguments(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "fullsize:", err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(args, " "))
}

// arguments returns the arguments of one go test command, which runs the packages in parallel.
func arguments(dirs []string) ([]string, error) {
	var tests, selected []string
	for _, dir := range dirs {
		found, err := sizedTests(dir)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			tests = append(tests, found...)
			selected = append(selected, dir)
		}
	}
	if len(tests) == 0 {
		return nil, errors.New("no test in these directories depends on -short")
	}
	slices.Sort(tests)
	run := "-run=^(" + strings.Join(slices.Compact(tests), "|") + ")$"
	return append([]string{run}, selected...), nil
}
