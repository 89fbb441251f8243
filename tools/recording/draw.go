package main

import (
	"encoding/xml"
	"fmt"
	"io"
	"strings"
)

// The picture has two terminals side by side and one below them. All sizes are in pixels.
const (
	letter  = 7.8 // character width at this font size
	row     = 19
	margin  = 14
	columns = 100
	rows    = 3 // in the upper terminals
)

// style reveals each line at its recorded time, or all lines immediately if the viewer prefers
// reduced motion.
const style = `
svg { font: 13px ui-monospace, SFMono-Regular, Menlo, Consolas, "Liberation Mono", monospace; }
.frame { fill: #10151c; stroke: #303a46; }
text { fill: #c9d3de; white-space: pre; }
.typed { fill: #7ee2a8; }
.late { opacity: 0; animation: appear 0.2s forwards; }
@keyframes appear { to { opacity: 1; } }
@media (prefers-reduced-motion: reduce) { .late { opacity: 1; animation: none; } }
`

// draw writes the lines as an SVG picture.
func draw(to io.Writer, lines []line) error {
	below := 0
	for _, l := range lines {
		if l.terminal == 2 {
			below++
		}
	}
	const width, high int = columns*letter + 2*margin, rows*row + 2*margin - 6
	half := (width - margin) / 2
	terminals := []struct{ x, y, w, h int }{{0, 0, half, high}, {half + margin, 0, half, high},
		{0, high + margin, width, below*row + 2*margin - 6}}
	last := terminals[2]
	var b strings.Builder
	fmt.Fprintf(&b, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="-1 -1 %d %d" role="img">`, width+2, last.y+last.h+2)
	fmt.Fprintf(&b, "\n<title>Two commands contend for one lock. The cluster leader is killed, but the lock survives "+
		"and passes to the second command when the first finishes.</title>\n<style>%s</style>\n", style)
	for _, t := range terminals {
		fmt.Fprintf(&b, `<rect class="frame" x="%d" y="%d" width="%d" height="%d" rx="7"/>`+"\n", t.x, t.y, t.w, t.h)
	}
	shown := make([]int, len(terminals))
	for _, l := range lines {
		t := terminals[l.terminal]
		shown[l.terminal]++
		class := "late"
		if l.typed {
			class = "late typed"
		}
		fmt.Fprintf(&b, `<text class="%s" x="%d" y="%d" style="animation-delay: %.1fs">`,
			class, t.x+margin, t.y+margin-6+row*shown[l.terminal]-4, l.at.Seconds())
		if err := xml.EscapeText(&b, []byte(l.text)); err != nil {
			return err
		}
		b.WriteString("</text>\n")
	}
	b.WriteString("</svg>\n")
	_, err := io.WriteString(to, b.String())
	return err
}
