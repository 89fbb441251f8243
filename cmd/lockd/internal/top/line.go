package top

import (
	"strings"

	"github.com/rivo/uniseg"
)

// A style is a text style.
type style int

const (
	plain style = iota
	bold
	bad
	selected // the selection or the cursor
)

// A span is a run of text in one style.
type span struct {
	text  string
	style style
}

type line []span

// String returns the line as plain text, without trailing spaces.
func (l line) String() string {
	var text strings.Builder
	for _, part := range l {
		text.WriteString(part.text)
	}
	return strings.TrimRight(text.String(), " ")
}

// flow lays out spans from left to right, wrapping at width.
func flow(width int, facts ...span) []line {
	lines, used := []line{nil}, 0
	for _, f := range facts {
		f.text = elide(f.text, width)
		n := uniseg.StringWidth(f.text)
		last := &lines[len(lines)-1]
		switch {
		case used == 0:
		case used+gap+1+n > width:
			lines, used = append(lines, nil), 0
			last = &lines[len(lines)-1]
		default:
			*last = append(*last, span{strings.Repeat(" ", gap+1), plain})
			used += gap + 1
		}
		*last = append(*last, f)
		used += n
	}
	return lines
}

// wrap word-wraps text, within a limit of lines.
func wrap(text span, width, limit int) []line {
	lines, now := []line(nil), ""
	end := func() {
		lines = append(lines, line{{elide(now, width), text.style}})
	}
	for _, word := range strings.Fields(text.text) {
		longer := strings.TrimSpace(now + " " + word)
		if now != "" && uniseg.StringWidth(longer) > width {
			end()
			longer = word
		}
		now = longer
	}
	end()
	return lines[:min(len(lines), max(1, limit))]
}
