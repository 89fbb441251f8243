package top

import (
	"github.com/gdamore/tcell/v2"
)

// A screen has control of the terminal until it is closed.
type screen struct {
	tcell.Screen
	events chan tcell.Event
	quit   chan struct{}
}

// openScreen fails if there is no terminal, or its type is unknown.
func openScreen() (*screen, error) {
	t, err := tcell.NewScreen()
	if err != nil {
		return nil, err
	}
	if err := t.Init(); err != nil {
		return nil, err
	}
	t.RegisterRuneFallback('…', "~")
	s := &screen{Screen: t, events: make(chan tcell.Event), quit: make(chan struct{})}
	go t.ChannelEvents(s.events, s.quit)
	return s, nil
}

// close restores the terminal.
func (s *screen) close() {
	close(s.quit)
	s.Fini()
}

// show draws lines from the top.
func (s *screen) show(lines []line) {
	s.Clear()
	for y, l := range lines {
		x := 0
		for _, part := range l {
			for rest, width := part.text, 0; rest != ""; x += width {
				rest, width = s.Put(x, y, rest, tcellStyle(part.style))
				if width == 0 {
					break // past the right edge
				}
			}
		}
	}
	s.Show()
}

func tcellStyle(l style) tcell.Style {
	switch l {
	case bold:
		return tcell.StyleDefault.Bold(true)
	case bad:
		return tcell.StyleDefault.Bold(true).Foreground(tcell.ColorRed)
	case selected:
		return tcell.StyleDefault.Reverse(true)
	default:
		return tcell.StyleDefault
	}
}
