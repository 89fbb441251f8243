package top

import (
	"fmt"
	"slices"
	"strings"

	"github.com/rivo/uniseg"
)

const (
	// gap is the space between columns, and between the spans of a line.
	gap = 2
	// textMin is the narrowest that a text column gets before a column is dropped.
	textMin = 9
	// textStep rounds up a text column's width, so that it rarely changes.
	textStep = 8
)

// A column describes a table column. On a narrow terminal, those with the highest rank are dropped.
type column struct {
	title    string
	right    bool // right-aligned, for numbers
	rank     int
	widthMin int // minimum width
}

type row struct {
	cells []string // already sanitized
	style style
}

type table struct {
	columns []column
	rows    []row
	missing int // rows that the page counts but omits
}

// draw renders the header and all rows.
func (t *table) draw(width int) []line {
	widths := t.widths(width)
	titles := row{style: bold}
	for _, c := range t.columns {
		titles.cells = append(titles.cells, c.title)
	}
	lines := make([]line, 0, len(t.rows)+1)
	for _, r := range slices.Concat([]row{titles}, t.rows) {
		var text strings.Builder
		for i, w := range widths {
			if w == 0 {
				continue
			}
			if text.Len() > 0 {
				text.WriteString(strings.Repeat(" ", gap))
			}
			text.WriteString(pad(elide(r.cells[i], w), w, t.columns[i].right))
		}
		whole := text.String()
		if r.style == selected {
			whole = pad(whole, width, false)
		}
		lines = append(lines, line{{whole, r.style}})
	}
	return lines
}

// drawLimited is like draw within a limit of lines, but always keeps the header and one row. If
// there is room, the last line says how many rows were omitted.
func (t *table) drawLimited(width, lines int) []line {
	all := t.draw(width)
	if len(all) <= lines && t.missing <= 0 {
		return all
	}
	if lines < 3 {
		return all[:min(len(all), 2)]
	}
	shown := min(len(all), lines-1)
	return append(all[:shown:shown],
		line{{elide(fmt.Sprintf("and %s more", number(len(all)-shown+t.missing)), width), plain}})
}

// widths fits the columns into width. A dropped column gets 0. Text columns shrink before numbers.
func (t *table) widths(width int) []int {
	widths := t.naturalWidths()
	for {
		least := -gap
		last := -1
		others := false
		for i, c := range t.columns {
			if widths[i] == 0 {
				continue
			}
			least += gap + widths[i]
			if !c.right {
				least -= max(0, widths[i]-textMin)
			}
			others = last >= 0
			if last < 0 || c.rank > t.columns[last].rank {
				last = i
			}
		}
		if least <= width || !others {
			break
		}
		widths[last] = 0
	}
	for total(widths) > width {
		widths[t.widest(widths)]--
	}
	return widths
}

// naturalWidths returns each column's natural width.
func (t *table) naturalWidths() []int {
	widths := make([]int, len(t.columns))
	for i, c := range t.columns {
		widths[i] = max(c.widthMin, uniseg.StringWidth(c.title))
		for _, r := range t.rows {
			widths[i] = max(widths[i], uniseg.StringWidth(r.cells[i]))
		}
		if !c.right && i < len(t.columns)-1 {
			widths[i] = (widths[i] + textStep - 1) / textStep * textStep
		}
	}
	return widths
}

// widest returns the widest text column or, if there is none, the widest column.
func (t *table) widest(widths []int) int {
	weight := func(i int) int {
		if t.columns[i].right {
			return widths[i]
		}
		return widths[i] << 16
	}
	widest := 0
	for i := range widths {
		if weight(i) > weight(widest) {
			widest = i
		}
	}
	return widest
}

func total(widths []int) int {
	sum := -gap
	for _, w := range widths {
		if w > 0 {
			sum += gap + w
		}
	}
	return sum
}
