package main

import (
	"os"
	"strings"
	"testing"
)

// A page's results survive being read and written again.
func TestPageRoundTrip(t *testing.T) {
	written, err := os.ReadFile("../../../../docs/comparison.md")
	if err != nil {
		t.Fatal(err)
	}
	first := newPage()
	first.read(string(written))
	if len(first.cells) == 0 || len(first.examples) == 0 {
		t.Fatalf("read %d cells and %d histories", len(first.cells), len(first.examples))
	}
	text, err := first.text()
	if err != nil {
		t.Fatal(err)
	}
	if had, has := strings.Count(string(written), "updates lost"), strings.Count(text, "updates lost"); has != had {
		t.Errorf("%d results of %d", has, had)
	}
	second := newPage()
	second.read(text)
	if again, err := second.text(); err != nil || again != text {
		t.Errorf("another page (%v):\n%s\n%s", err, text, again)
	}
	for at, example := range first.examples {
		if second.examples[at] != example {
			t.Errorf("%v: %q, and then %q", at, example, second.examples[at])
		}
	}
}
