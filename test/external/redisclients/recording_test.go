package redisclients

import (
	"os"
	"path/filepath"
	"strings"
)

// A recording is a client's results, stored as a file in testdata.
type recording struct {
	title   string   // the libraries with their versions
	kills   string   // what happened while leaders were killed
	answers []string // the program's output against redis-server
}

func recorded(name string) (r recording, err error) {
	text, err := os.ReadFile(recordingOf(name))
	if err != nil {
		return r, err
	}
	lines := strings.Split(strings.TrimRight(string(text), "\n"), "\n")
	for _, field := range []*string{&r.title, &r.kills} {
		if len(lines) > 0 && strings.HasPrefix(lines[0], "# ") {
			*field, lines = lines[0][2:], lines[1:]
		}
	}
	r.answers = lines
	return r, nil
}

func recordingOf(name string) string { return filepath.Join("testdata", name+".txt") }
