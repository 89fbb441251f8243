// Command fullsize selects the tests that `make test` leaves out, so that the other targets do not
// repeat the rest. Given the directories of packages, it prints arguments for go test: a -run flag,
// and the directories that have such tests.
//
// By default, it selects the tests that -short skips or scales down. With -tags, it selects those
// that only a build with these tags has.
//
//	go test $(go run ./tools/fullsize ./cluster ./lockapi/local)
//	go test -tags=external $(go run ./tools/fullsize -tags=external ./lockapi/redis)
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
)

func main() {
	tags := flag.String("tags", "", "select the tests that need these build tags, separated by commas")
	flag.Parse()
	find := sizedTests
	if *tags != "" {
		find = func(dir string) ([]string, error) { return taggedTests(dir, strings.Split(*tags, ",")) }
	}
	args, err := arguments(flag.Args(), find)
	if err != nil {
		fmt.Fprintln(os.Stderr, "fullsize:", err)
		os.Exit(1)
	}
	fmt.Println(strings.Join(args, " "))
}

// arguments returns the arguments of one go test command, which runs the packages in parallel.
func arguments(dirs []string, find func(dir string) (tests []string, err error)) ([]string, error) {
	var tests, selected []string
	for _, dir := range dirs {
		found, err := find(dir)
		if err != nil {
			return nil, err
		}
		if len(found) > 0 {
			tests = append(tests, found...)
			selected = append(selected, dir)
		}
	}
	if len(tests) == 0 {
		return nil, errors.New("make test runs every test in these directories")
	}
	slices.Sort(tests)
	run := "-run=^(" + strings.Join(slices.Compact(tests), "|") + ")$"
	return append([]string{run}, selected...), nil
}
