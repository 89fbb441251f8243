package top

import (
	"cmp"
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/rivo/uniseg"

	"github.com/lockd-io/lockd/cmd/internal/cli"
	"github.com/lockd-io/lockd/fsm/api"
	"github.com/lockd-io/lockd/transport/serving/overview"
)

// elide fits s into a width by eliding its middle, because names tend to differ at the ends.
func elide(s string, limit int) string {
	left := uniseg.StringWidth(s)
	if left <= limit {
		return s
	}
	if limit < 1 {
		return ""
	}
	front, back := limit/2, limit-1-limit/2
	start, end := 0, len(s)
	for letters := uniseg.NewGraphemes(s); letters.Next() && end == len(s); left -= letters.Width() {
		from, to := letters.Positions()
		front -= letters.Width()
		if front >= 0 {
			start = to
		}
		if left <= back {
			end = from
		}
	}
	return s[:start] + "…" + s[end:]
}

// pad pads s with spaces to a width.
func pad(s string, width int, right bool) string {
	space := strings.Repeat(" ", max(0, width-uniseg.StringWidth(s)))
	if right {
		return space + s
	}
	return s + space
}

// number formats n with thousands separators.
func number[N ~int | ~uint32 | ~uint64](n N) string {
	digits := strconv.FormatUint(uint64(max(0, n)), 10)
	for i := len(digits) - 3; i > 0; i -= 3 {
		digits = digits[:i] + "," + digits[i:]
	}
	return digits
}

func plural[N ~int | ~uint32 | ~uint64](n N, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return number(n) + " " + noun + "s"
}

// rate has no decimals, so that rates line up.
func rate(r float64) string {
	if r > 0 && r < 1 {
		return "<1"
	}
	return number(int(math.Round(min(r, math.MaxInt32))))
}

// duration rounds milliseconds down to one unit.
func duration(ms int64) string {
	switch s := max(0, ms) / 1000; {
	case s < 60:
		return fmt.Sprintf("%d s", s)
	case s < 3600:
		return fmt.Sprintf("%d min", s/60)
	case s < 48*3600:
		return fmt.Sprintf("%d h", s/3600)
	default:
		return fmt.Sprintf("%d d", s/86400)
	}
}

// size formats a byte count with one to three digits.
func size(bytes int64) string {
	const units = "kMGTPE"
	n, unit := float64(bytes)/1000, 0
	for ; n >= 1000 && unit < len(units)-1; unit++ {
		n /= 1000
	}
	return fmt.Sprintf("%.0f %cB", n, units[unit])
}

// who names a holder or waiter.
func who(w overview.Who) string {
	return cmp.Or(cli.Printable(w.Client), cli.Holder(&api.HolderView{Session: w.Session, Label: w.Label, Owner: w.Owner}))
}

// detail returns what follows a name in the view of one lock.
func detail(w overview.Who) (text string) {
	if w.Disconnected {
		text = " (disconnected)"
	}
	if w.Owner == "" {
		return text
	}
	return text + ": " + cli.Printable(w.Owner)
}
