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
	others := map[string]string{} // a directory, for each name of a test that it must not run again
	for _, dir := range dirs {
		found, err := find(dir)
		if err != nil {
			return nil, err
		}
		if len(found) == 0 {
			continue
		}
		tests = append(tests, found...)
		selected = append(selected, dir)
		all, err := untaggedTests(dir)
		if err != nil {
			return nil, err
		}
		for _, name := range all {
			if !slices.Contains(found, name) {
				others[name] = dir
			}
		}
	}
	if len(tests) == 0 {
		return nil, errors.New("make test runs every test in these directories")
	}
	tests = slices.Compact(slices.Sorted(slices.Values(tests)))
	var clashes []error
	for _, name := range tests {
		if dir, clash := others[name]; clash {
			clashes = append(clashes, fmt.Errorf("%s: %s would run again, with its namesake in another package: "+
				"rename one of them", dir, name))
		}
	}
	run := "-run=^(" + strings.Join(tests, "|") + ")$"
	return append([]string{run}, selected...), errors.Join(clashes...)
}
